// Package advice tests the commands that findings, refusals and pages name. It takes them from the
// text that a user sees. cmd/clusctl/testdata/advice.tsv says where each kind of finding is tested.
package advice

import (
	"regexp"
	"strings"
)

// start matches the name of a program at the beginning of a word.
var start = regexp.MustCompile("(?:^|[\\s(`])(clusctl|clusd) ")

// Commands returns the words of each command in a text, beginning with the program. A command ends
// with its line or its clause, so prose may follow its last argument.
func Commands(text string) (list [][]string) {
	for _, at := range start.FindAllStringSubmatchIndex(text, -1) {
		list = append(list, words(text[at[2]:]))
	}
	return list
}

var (
	word   = regexp.MustCompile(`^ *(?:((?:'[^']*'|\\')+)|"([^"]*)"|([^\s;()` + "`" + `]+))`)
	quoted = regexp.MustCompile(`'([^']*)'|\\(')`)
)

func words(text string) (list []string) {
	for {
		m := word.FindStringSubmatch(text)
		if m == nil {
			return list
		}
		text = text[len(m[0]):]
		plain := strings.TrimRight(m[3], ",.:")
		if m[3] == "" || plain != "" {
			list = append(list, quoted.ReplaceAllString(m[1], "$1$2")+m[2]+plain)
		}
		if plain != m[3] {
			return list
		}
	}
}
