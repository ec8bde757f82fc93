package pgconf

import (
	"regexp"
	"strings"

	"clusd/internal/api/postgres"
)

// This file writes settings, and edits the files that clusd shares with the administrator.

// OwnFile is the file that clusd owns.
const OwnFile = "clusd.conf"

const (
	includeLine = "include '" + OwnFile + "' # written by clusd; keep it last\n"
	blockBegin  = "# BEGIN clusd: the cluster rewrites this block\n"
	blockEnd    = "# END clusd\n"
)

// Arguments returns settings as flags of the server.
func Arguments(settings []postgres.Setting) (args []string) {
	for _, s := range settings {
		args = append(args, "-c", s.Name+"="+s.Value)
	}
	return args
}

// Text returns the text of a file that clusd owns.
func Text(settings []postgres.Setting) string {
	var b strings.Builder
	b.WriteString("# clusd rewrites this file. Set the property Parameters of the clone instead.\n")
	for _, s := range settings {
		b.WriteString(Line(s))
	}
	return b.String()
}

var settingQuoter = strings.NewReplacer(`\`, `\\`, `'`, `''`, "\n", `\n`)

// Line returns a line of a configuration file.
func Line(s postgres.Setting) string {
	return s.Name + " = '" + settingQuoter.Replace(s.Value) + "'\n"
}

// WithInclude makes the included file the last word of postgresql.conf.
func WithInclude(text string) string {
	text = strings.ReplaceAll(strings.ReplaceAll(text, strings.TrimSuffix(includeLine, "\n")+"\r\n", ""), includeLine, "")
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	return text + includeLine
}

var oldBlock = regexp.MustCompile(`(?ms)^# BEGIN clusd:.*?^# END clusd\r?(\n|\z)`)

// WithBlock puts lines at the top of a file, in place of an earlier block.
func WithBlock(lines string) func(string) string {
	return func(text string) string { return blockBegin + lines + blockEnd + oldBlock.ReplaceAllString(text, "") }
}

// BlockOf returns the block that WithBlock has put into a file, or "".
func BlockOf(text string) string { return oldBlock.FindString(text) }

// BeginsWithBlock reports whether WithBlock has put these lines into a file.
func BeginsWithBlock(text, lines string) bool {
	return strings.HasPrefix(text, blockBegin+lines+blockEnd)
}

var assignment = regexp.MustCompile(`^\s*([A-Za-z_]+)[\s=]`)

// Without turns the lines that set some settings into comments.
func Without(unwanted func(name string) bool) func(string) string {
	return func(text string) string {
		var b strings.Builder
		for line := range strings.Lines(text) {
			if name := assignment.FindStringSubmatch(line); name != nil && unwanted(strings.ToLower(name[1])) {
				b.WriteString("# clusd sets this: ")
			}
			b.WriteString(line)
		}
		return b.String()
	}
}
