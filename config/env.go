package config

import (
	"errors"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/config/yamlfile"
	"github.com/tanist-ha/tanist/internal/osuser"
)

const envPrefix = "PATRONI_"

// envFormat is how the text of an environment variable is parsed.
type envFormat int

const (
	asText  envFormat = iota
	asList            // YAML list; brackets are added if missing
	asMap             // YAML mapping; braces are added if missing
	asValue           // any YAML scalar: numbers, booleans
)

// envVar maps one variable to one key.
type envVar struct {
	name   string // without PATRONI_
	path   []string
	format envFormat
}

// knownEnv lists the variables with fixed names, in the order in which they are applied. The
// variables of stores follow a pattern instead (storeVar).
func knownEnv() []envVar {
	var vars []envVar
	add := func(prefix string, section []string, k envFormat, names string) {
		for n := range strings.FieldsSeq(names) {
			vars = append(vars, envVar{prefix + n, append(slices.Clone(section), strings.ToLower(n)), k})
		}
	}
	add("", nil, asText, "NAME NAMESPACE SCOPE SITE")
	add("", nil, asValue, "THREAD_POOL_SIZE THREAD_STACK_SIZE")

	vars = append(vars, // the names of Patroni 1
		envVar{"LOGLEVEL", []string{"log", "level"}, asText},
		envVar{"LOGFORMAT", []string{"log", "format"}, asText},
		envVar{"LOG_DATEFMT", []string{"log", "dateformat"}, asText})
	add("LOG_", []string{"log"}, asText, "TYPE LEVEL TRACEBACK_LEVEL FORMAT DATEFORMAT DIR MODE")
	add("LOG_", []string{"log"}, asValue, "MAX_QUEUE_SIZE FILE_SIZE FILE_NUM DEDUPLICATE_HEARTBEAT_LOGS")
	add("LOG_", []string{"log"}, asMap, "STATIC_FIELDS LOGGERS")

	add("TLS_", []string{"tls"}, asText, "SECRET PREVIOUS_SECRET")
	add("TLS_", []string{"tls"}, asValue, "ALLOW_PLAIN")
	add("TLS_", []string{"tls"}, asList, "EXTRA_NAMES")

	rest := []string{"restapi"}
	add("RESTAPI_", rest, asText,
		"LISTEN CONNECT_ADDRESS CERTFILE KEYFILE KEYFILE_PASSWORD CAFILE CIPHERS VERIFY_CLIENT SERVER_TOKENS")
	add("RESTAPI_", rest, asMap, "HTTP_EXTRA_HEADERS HTTPS_EXTRA_HEADERS")
	add("RESTAPI_", rest, asList, "ALLOWLIST")
	add("RESTAPI_", rest, asValue, "ALLOWLIST_INCLUDE_MEMBERS REQUEST_QUEUE_SIZE")
	add("RESTAPI_MONITOR_", append(rest, "monitor"), asText, "USERNAME PASSWORD")
	add("RESTAPI_", append(rest, "authentication"), asText, "USERNAME PASSWORD")

	add("CTL_", []string{"ctl"}, asText, "CACERT CERTFILE KEYFILE KEYFILE_PASSWORD")
	add("CTL_", []string{"ctl"}, asValue, "INSECURE")
	add("CTL_", []string{"ctl", "authentication"}, asText, "USERNAME PASSWORD")

	pg := []string{"postgresql"}
	add("POSTGRESQL_", pg, asText, "LISTEN CONNECT_ADDRESS PROXY_ADDRESS CONFIG_DIR DATA_DIR PGPASS BIN_DIR")
	add("POSTGRESQL_BIN_", append(pg, "bin_name"), asText,
		"PG_CTL INITDB PG_CONTROLDATA PG_BASEBACKUP POSTGRES PG_ISREADY PG_REWIND")
	for _, user := range []string{"SUPERUSER", "REPLICATION", "REWIND"} {
		section := []string{"postgresql", "authentication", strings.ToLower(user)}
		add(user+"_", section, asText, strings.ToUpper(strings.Join(credentialKeys, " ")))
	}
	embed := []string{"embedetcd"}
	add("EMBEDETCD_", embed, asText, "NAME DATA_DIR CLIENT_LISTEN PEER_LISTEN CLIENT_ADVERTISE PEER_ADVERTISE")
	add("EMBEDETCD_", embed, asText, "HOSTS INITIAL_CLUSTER_STATE INITIAL_CLUSTER_TOKEN")
	add("EMBEDETCD_", embed, asMap, "INITIAL_CLUSTER")
	for _, store := range []string{"ETCD", "ETCD3"} {
		add(store+"_", []string{strings.ToLower(store)}, asText, "USERNAME PASSWORD")
	}
	add("CONSUL_", []string{"consul"}, asText, "SCHEME") // documented by Patroni, which does not read it
	add("RAFT_", []string{"raft"}, asText, "DATA_DIR SELF_ADDR PASSWORD BIND_ADDR")
	add("RAFT_", []string{"raft"}, asList, "PARTNER_ADDRS")
	return withFileVars(vars)
}

// storeVarFormats maps the suffixes of a store's PATRONI_<SECTION>_<SUFFIX> to their formats.
var storeVarFormats = func() map[string]envFormat {
	m := map[string]envFormat{}
	for k, names := range map[envFormat]string{
		asText: "HOST PROTOCOL SRV SRV_SUFFIX URL PROXY CACERT CERT KEY KEY_PASSWORD TOKEN DC " +
			"KEY_PASSWORD_FILE TOKEN_FILE CONSISTENCY SERVICE_CHECK_INTERVAL " +
			"SERVICE_CHECK_TLS_SERVER_NAME NAMESPACE CONTEXT SCOPE_LABEL ROLE_LABEL POD_IP DATABASE LEADER_LABEL_VALUE " +
			"FOLLOWER_LABEL_VALUE STANDBY_LEADER_LABEL_VALUE TMP_ROLE_LABEL",
		asValue: "PORT POLL_INTERVAL TICK_TIME USE_PROXIES VERIFY REGISTER_SERVICE USE_ENDPOINTS " +
			"BYPASS_API_SERVICE USE_SSL GROUP",
		asList: "HOSTS PORTS CHECKS SERVICE_TAGS RETRIABLE_HTTP_CODES",
		asMap:  "LABELS SET_ACLS AUTH_DATA BOOTSTRAP_LABELS",
	} {
		for n := range strings.FieldsSeq(names) {
			m[n] = k
		}
	}
	return m
}()

// storeVar reads PATRONI_<SECTION>_<SUFFIX>: the section is the part before the first underscore.
func storeVar(name string) (envVar, bool) {
	section, suffix, _ := strings.Cut(name, "_")
	k, ok := storeVarFormats[suffix]
	if !ok || section == "" {
		return envVar{}, false
	}
	return envVar{name, []string{strings.ToLower(section), strings.ToLower(suffix)}, k}, true
}

// readEnv turns PATRONI_* variables into a tree. Empty ones count as absent, except the secret.
func readEnv(environ []string) (*document.Tree, []Warning, error) {
	t := document.NewTree("environment")
	set := map[string]string{}
	for _, e := range environ {
		if name, value, ok := strings.Cut(e, "="); ok && strings.HasPrefix(name, envPrefix) {
			set[strings.TrimPrefix(name, envPrefix)] = value
		}
	}
	var errs []error
	apply := func(v envVar) {
		text, ok := set[v.name]
		delete(set, v.name)
		// A password may consist of spaces.
		isEmpty := text == "" || strings.TrimSpace(text) == "" && !strings.HasSuffix(v.name, "PASSWORD")
		// readTLS refuses an empty secret: an absent one would open the cluster.
		if !ok || isEmpty && v.name != "TLS_SECRET" && v.name != "TLS_SECRET_FILE" {
			return
		}
		if err := setEnv(t, v, text); err != nil {
			errs = append(errs, err)
		}
	}
	known := knownEnv()
	for _, v := range known {
		apply(v)
	}
	var warnings []Warning
	for _, name := range document.SortedKeys(set) {
		if name == "CONFIGURATION" {
			continue
		}
		if v, ok := storeVar(name); ok {
			apply(v)
			continue
		}
		names := make([]string, len(known))
		for i, v := range known {
			names[i] = envPrefix + v.name
		}
		warnings = append(warnings, Warning{
			Source: t.Source, Key: envPrefix + name,
			What:    "unknown variable, it does nothing",
			Hint:    document.DidYouMean(envPrefix+name, names),
			Ignored: true, UnknownVariable: true,
		})
	}
	return t, warnings, errors.Join(errs...)
}

// setEnv stores one variable's value.
func setEnv(t *document.Tree, v envVar, text string) error {
	where := Where{Source: t.Source, Key: envPrefix + v.name}
	at := document.Place{Source: t.Source, Key: where.Key, Raw: text, Seq: len(t.Places)}
	var value any = text
	switch v.format {
	case asValue:
		value = yamlfile.PlainScalar(strings.TrimSpace(text))
		at.Plain = true
	case asList, asMap:
		sub, err := envCollection(where, v.format, text)
		if err != nil {
			return err
		}
		value = sub
	}
	m := t.Values
	for _, k := range v.path[:len(v.path)-1] {
		next, ok := m[k].(map[string]any)
		if !ok {
			next = map[string]any{}
			m[k] = next
		}
		m = next
	}
	m[v.path[len(v.path)-1]] = value
	t.Places[document.JoinPath(v.path)] = at
	return nil
}

func envCollection(where Where, k envFormat, text string) (any, error) {
	text = strings.TrimSpace(text)
	open, end, want := "[", "]", "a list, such as a,b or [a, b]"
	if k == asMap {
		open, end, want = "{", "}", "a mapping, such as a: 1, b: 2"
	}
	if !strings.HasPrefix(text, open) && !(k == asList && strings.HasPrefix(text, "-")) {
		text = open + text + end
	}
	doc, _, err := yamlfile.Read(where.Source, []byte("value: "+indentBlock(text)))
	if err == nil {
		value := doc.Values["value"]
		if _, ok := value.([]any); ok && k == asList {
			return value, nil
		}
		if _, ok := value.(map[string]any); ok && k == asMap {
			return value, nil
		}
	}
	return nil, &Error{Where: where, What: "must be " + want, Hint: ""}
}

// indentBlock moves a multi-line text or a block list below its key.
func indentBlock(text string) string {
	if !strings.Contains(text, "\n") && !strings.HasPrefix(text, "-") {
		return text
	}
	return "\n  " + strings.ReplaceAll(text, "\n", "\n  ")
}

// Scrub returns the environment for PostgreSQL and for the commands that the agent runs: without
// PATRONI_* (passwords are among them), KUBERNETES_* and NOTIFY_SOCKET, and with
// PG_MALLOC_ARENA_MAX under its real name, MALLOC_ARENA_MAX.
func Scrub(environ []string) []string {
	out := make([]string, 0, len(environ))
	for _, e := range environ {
		name, value, _ := strings.Cut(e, "=")
		switch {
		case strings.HasPrefix(name, envPrefix), strings.HasPrefix(name, "KUBERNETES_"), name == "NOTIFY_SOCKET":
		case name == "PG_MALLOC_ARENA_MAX":
			out = append(out, "MALLOC_ARENA_MAX="+value)
		default:
			out = append(out, e)
		}
	}
	return out
}

// environ holds variables as os.Environ gives them.
type environ []string

// get is the value of a variable without space around it; "" if it is not set.
func (e environ) get(name string) (value string) {
	for _, pair := range e {
		if v, ok := strings.CutPrefix(pair, name+"="); ok {
			value = strings.TrimSpace(v)
		}
	}
	return value
}

// defaultRole is the role that libpq uses if none is given. It is empty if that is unknown.
func (e environ) defaultRole() string {
	if name := e.get("PGUSER"); name != "" {
		return name
	}
	if me, err := osuser.Current(); err == nil {
		return me.Username
	}
	return "" // Validate asks for a name
}
