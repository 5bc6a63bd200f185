// Package generate writes a member's configuration file: for a new cluster ([Sample]), for a server
// that already runs ([FromServer]), or for a further member of either ([Derive]).
package generate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/config/secretfile"
	"github.com/tanist-ha/tanist/internal/config/yamlfile"
)

// schemaURL is where editors find the JSON schema of the file.
const schemaURL = "https://raw.githubusercontent.com/tanist-ha/tanist/main/config/schema.json"

// File is a generated configuration.
type File struct {
	Notes []string // what the operator has to know or do

	root    *yaml.Node // a mapping
	heading string     // replaces the comment on how to derive other files
}

func newFile() *File { return &File{root: &yaml.Node{Kind: yaml.MappingNode}} }

// readFile reads the merged sources of o, as an agent does.
func readFile(o config.Options) (*File, error) {
	text, err := config.Merged(o)
	if err != nil {
		return nil, err
	}
	root, err := yamlfile.FromJSON(text)
	if err != nil {
		return nil, fmt.Errorf("convert the configuration: %w", err)
	}
	return &File{root: root}, nil
}

func (f *File) notef(format string, args ...any) {
	f.Notes = append(f.Notes, fmt.Sprintf(format, args...))
}

// indexOf returns the position of key in the content of a mapping, or -1. Its value follows it.
func indexOf(mapping *yaml.Node, key string) int {
	if mapping == nil || mapping.Kind != yaml.MappingNode {
		return -1
	}
	for i := 0; i < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// get returns the value at a dotted path, or nil. As for an agent, a null is not set.
func (f *File) get(path string) *yaml.Node {
	n := f.find(path)
	if n != nil && n.Kind == yaml.ScalarNode && yamlfile.Scalar(n) == nil {
		return nil
	}
	return n
}

// find is get that also returns a null.
func (f *File) find(path string) *yaml.Node {
	n := f.root
	for key := range strings.SplitSeq(path, ".") {
		i := indexOf(n, key)
		if i < 0 {
			return nil
		}
		n = n.Content[i+1]
	}
	return n
}

func (f *File) hasAny(paths ...string) bool {
	return slices.ContainsFunc(paths, func(path string) bool { return f.get(path) != nil })
}

// text returns the scalar at a dotted path, or "".
func (f *File) text(path string) string {
	n := f.get(path)
	if n == nil {
		return ""
	}
	if number, ok := yamlfile.Scalar(n).(float64); ok { // an agent spells it differently
		return document.Text(number)
	}
	return n.Value
}

// locate returns the mapping that holds the last key of a dotted path, and creates it if needed.
func (f *File) locate(path string) (mapping *yaml.Node, key string) {
	keys := strings.Split(path, ".")
	mapping = f.root
	for _, key := range keys[:len(keys)-1] {
		if i := indexOf(mapping, key); i < 0 || mapping.Content[i+1].Kind != yaml.MappingNode {
			put(mapping, key, &yaml.Node{Kind: yaml.MappingNode})
		}
		mapping = mapping.Content[indexOf(mapping, key)+1]
	}
	return mapping, keys[len(keys)-1]
}

func put(mapping *yaml.Node, key string, value *yaml.Node) {
	if i := indexOf(mapping, key); i >= 0 {
		mapping.Content[i+1] = value
		return
	}
	mapping.Content = append(mapping.Content, yamlfile.Node(key), value)
}

func (f *File) set(path string, value any) {
	mapping, key := f.locate(path)
	put(mapping, key, yamlfile.Node(value))
}

// setIn is set for a key that may have dots, such as the parameter of an extension.
func (f *File) setIn(section, key string, value any) {
	mapping, _ := f.locate(section + ".")
	put(mapping, key, yamlfile.Node(value))
}

// setDefault sets a key unless the environment or an option has set it.
func (f *File) setDefault(path string, value any) {
	if !f.has(path) {
		f.set(path, value)
	}
}

// has reports whether a key is set. A secret may be set as the name of a file.
func (f *File) has(path string) bool {
	return f.get(path) != nil || f.get(path+secretfile.Suffix) != nil
}

// secret returns the value of a secret, which may be in a file. It is empty if it is not set.
func (f *File) secret(path string) (string, error) {
	name := f.text(path + secretfile.Suffix)
	if name == "" {
		return f.text(path), nil
	}
	value, err := secretfile.Read(name)
	if err != nil {
		return "", fmt.Errorf("%s%s: %w; %s", path, secretfile.Suffix, err, secretfile.Hint)
	}
	return value, nil
}

func (f *File) remove(path string) {
	if f.find(path) != nil {
		mapping, key := f.locate(path)
		i := indexOf(mapping, key)
		mapping.Content = slices.Delete(mapping.Content, i, i+2)
	}
}

// comments explain the keys whose effect is not obvious.
var comments = map[string]string{
	"tls": "Members derive their TLS certificates from this secret. Anyone who has it can change " +
		"the cluster.",
	"restapi.authentication": "Requests that change something need these credentials. tanistctl reads them from here.",
	"embedetcd":              "The agents run the DCS (etcd) themselves.",
	"bootstrap":              "Read only when the cluster is created. Later, use `tanistctl edit-config`.",

	"bootstrap.create_cluster": "This member does not bootstrap; it waits to clone the first member.",
	"bootstrap.dcs.failsafe_mode": "If true, the primary keeps running without the DCS while it can reach " +
		"all members.",
	"bootstrap.dcs.postgresql.pg_hba":        "Later, use `tanistctl hba`.",
	"bootstrap.dcs.postgresql.use_pg_rewind": "Lets a former primary rejoin as a standby.",
}

// comment puts text above a key, if the file has that key.
func (f *File) comment(path, text string) {
	if f.get(path) != nil {
		mapping, key := f.locate(path)
		mapping.Content[indexOf(mapping, key)].HeadComment = text
	}
}

// YAML returns the text of the file.
func (f *File) YAML() ([]byte, error) {
	for path, comment := range comments {
		f.comment(path, comment)
	}
	f.explainTimeouts()
	const howToDerive = "Derive the file of another member: tanist --generate-config --from THIS_FILE --name NAME"
	head := yamlfile.Comment("yaml-language-server: $schema="+schemaURL) + "\n" +
		yamlfile.Comment(cmp.Or(f.heading, howToDerive)) + "\n"
	body, err := yamlfile.Write(f.root)
	if err != nil {
		return nil, err
	}
	return append([]byte(head), body...), nil
}

// loader is config.LoadAgent or config.LoadWitness.
type loader func(config.Options, config.Checks) (*config.Config, []config.Warning, error)

// check validates the file, and adds the warnings to the notes. It does not look at this machine,
// as the file may be meant for another one.
func (f *File) check(load loader) error {
	text, err := f.YAML()
	if err != nil {
		return err
	}
	_, warnings, err := load(inline(text), config.Checks{})
	for _, w := range warnings {
		w.Source = "" // nobody can look its lines up yet
		f.notef("%s", w)
	}
	renameSource(err, "")
	ofFiles, err := splitSecretFiles(err)
	for _, problem := range ofFiles {
		f.notef("%s", problem)
	}
	return err
}

// splitSecretFiles separates the problems with files that hold secrets from the others. Those files
// may exist only on the member's machine.
func splitSecretFiles(err error) (ofFiles []error, others error) {
	var rest []error
	for _, e := range document.Errors(err) {
		if problem, ok := errors.AsType[*config.Error](e); ok && secretfile.IsKey(problem.Key) {
			ofFiles = append(ofFiles, e)
		} else {
			rest = append(rest, e)
		}
	}
	return ofFiles, errors.Join(rest...)
}

// renameSource changes the file that the problems in err name.
func renameSource(err error, source string) {
	for _, e := range document.Errors(err) {
		if problem, ok := errors.AsType[*config.Error](e); ok {
			problem.Source = source
		}
	}
}
