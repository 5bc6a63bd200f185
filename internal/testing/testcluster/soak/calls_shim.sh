# The shim of one program. The lines before this text set real, calls and harness.
PATH=${PATH#*"${0%/*}":}

# The judge's calls are not the product's, and neither are those that a program makes for its work.
[ -e "$calls/log" ] && [ "$PPID" != "$harness" ] && [ -z "$SOAK_IN_PG_UPGRADE" ] || exec "$real" "$@"

program=${0##*/} verb=run request=$$
case "$program $* " in
*" --version "* | *" -V "* | "pgbackrest version ") verb=version ;;
"postgres "*" -C "*" lc_messages=C "*) verb=check ;;
"postgres "*" -C ssl_"*) verb=query-ssl ;;
"postgres "*" -C recovery_target"*) verb=query-recovery_target ;;
"postgres "*" -C "*) for word; do verb=query-$word; done ;;
"postgres --single "*) verb=single ;;
"postgres "*" --data_directory="*) verb=start ;;
"postgres "*) verb=trial ;; # a server beside the member's, on a restored or an upgraded copy
"pg_upgrade "*" --check "*) verb=check ;;
"pg_ctl "*" start "*) verb=start ;;
"pg_ctl "*" stop "*) verb=stop ;;
"pgbackrest "*)
	verb=
	for word; do
		case $word in -*) continue ;; esac
		[ -z "$verb" ] || { request=${word##*/}; break; }
		verb=$word
	done
	case $verb/$request in
	archive-get/7FFFFFFF*) verb=$verb-probe ;;
	archive-*/*.history) verb=$verb-history ;;
	archive-get/*) request=${request#????????} ;; # a server tries each timeline
	esac
	;;
esac
[ "$program" != pg_upgrade ] || export SOAK_IN_PG_UPGRADE=1
kind=$program-$verb
echo "$kind $request $*" >>"$calls/log"

{ read -r wanted number how <"$calls/fault"; } 2>/dev/null && [ "$wanted" = "$kind" ] || exec "$real" "$@"

# Requests for the same WAL file are one call.
mine=$(awk -v kind="$kind" -v request="$request" \
	'$1 == kind && !seen[$2]++ { n++; if ($2 "" == request "") print n }' "$calls/log")

fail() {
	echo "ERROR: $program fails on purpose" >&2
	# For pgBackRest, 1 would mean that a file is not in the archive, and 49 is a failed connection.
	[ "$program" != pgbackrest ] || exit 49
	exit 1
}

if [ "$how" = keeps-failing ] && [ "$mine" -ge "$number" ]; then
	mkdir -p "$calls/struck"
	fail
elif [ "$mine" = "$number" ] && mkdir "$calls/struck" 2>/dev/null; then
	case $how in
	fails-before) fail ;;
	fails-after) "$real" "$@"; fail ;;
	hangs) while [ -e "$calls/fault" ]; do sleep 0.5; done ;;
	esac
fi
exec "$real" "$@"
