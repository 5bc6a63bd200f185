# Written by tanist for one promotion. restore_command runs this before it asks the archive for the
# file $1. Status 3 skips the call, and PostgreSQL then reads pg_wal. A damaged script skips nothing.
name=$1 here=${0%/*}

# The first call may be a search for a newer timeline. The search for a free number always comes
# after a call for a segment, which restore_command marks here when it ends.
if [ -e $here/first ] && rm $here/first && [ $name = @NEW@ ]; then
	set -- $here/????????????????????????
	[ -e $1 ] || exit 3
fi

is_skipped() { grep -qs '^# This timeline was never used' pg_wal/$1; }

case $name in
@PRESENT@) true ;;
@NEW@ | @PREVIOUS@) false ;;
# A skipped number is taken anyway. Its history matters only if the archive had a later one.
*.history) is_skipped $name && is_skipped @PREVIOUS@ && [ ! -e pg_wal/@NEW@ ] ;;
# A second call for this segment only reads a record again. For a later one it may be a retry.
'@SEGMENT@') @HAS_ALL_WAL@ || [ -e $here/$name ] ;;
*) false ;;
esac && exit 3
