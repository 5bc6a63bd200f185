package statuspage

import (
	"regexp"
	"slices"
	"strings"
)

// Findings are plain text, also those of other releases. So the page finds the commands in them,
// and puts them between backquotes, which page.js sets as code.

var (
	commandStart = regexp.MustCompile("`[^`]*`" + `|\b(?:` + strings.Join([]string{
		`tanistctl (?:etcd |config )?[a-z][a-z-]*`, `tanist --[a-z-]+`, `etcdctl [a-z]+`, `consul kv [a-z]+`,
		`zkCli\.sh [a-z]+`, `systemctl [a-z]+`, `modprobe [a-z]+`, `SELECT (?:\* FROM \w+|\w+\(\))`,
	}, "|") + `)`)
	nextWord = regexp.MustCompile(`^ ([^\s,;()]*[^\s,;().:])`)
	// argument matches what is no word of a sentence: a flag, a placeholder, a setting or a path.
	argument = regexp.MustCompile(`^(-.+|[A-Z]{2,}|.*[=/].*)$`)
)

// markCommands marks the commands in text. names are the cluster's and its members'.
func markCommands(text string, names []string) string {
	var marked strings.Builder
	for {
		at := commandStart.FindStringIndex(text)
		if at == nil {
			return marked.String() + text
		}
		end := at[1]
		for text[at[0]] != '`' {
			word := nextWord.FindStringSubmatch(text[end:])
			isValue := strings.HasSuffix(text[:end], " --candidate") || strings.HasSuffix(text[:end], " --member")
			if word == nil || !isValue && !argument.MatchString(word[1]) && !slices.Contains(names, word[1]) {
				break
			}
			end += len(word[0])
		}
		marked.WriteString(text[:at[0]] + "`" + strings.Trim(text[at[0]:end], "`") + "`")
		text = text[end:]
	}
}

// markAllCommands marks the commands in the texts of r that may advise one.
func (r *Report) markAllCommands() {
	names := []string{r.Cluster}
	texts := []*string{&r.Verdict.Detail, &r.Verdict.Remedy}
	for i := range r.Members {
		m := &r.Members[i]
		names, texts = append(names, m.Name), append(texts, &m.Reason, &m.Doing, &m.Barred)
	}
	for i := range r.Verdict.Reasons {
		texts = append(texts, &r.Verdict.Reasons[i])
	}
	for _, c := range r.Cards {
		for i := range c.Remedies {
			texts = append(texts, &c.Remedies[i])
		}
		for i := range c.Causes {
			texts = append(texts, &c.Causes[i].Message)
		}
		for i := range c.Effects {
			texts = append(texts, &c.Effects[i].Message)
		}
	}
	for _, text := range texts {
		*text = markCommands(*text, names)
	}
}
