package types

import (
	"fmt"
	"strings"
)

// CheckNoShell returns an error if a command line has an unquoted operator of the shell. No shell
// runs the line, so the operator would be a mere argument. A single & within a word is no operator
// here, because it is common in URLs.
func CheckNoShell(line string) error {
	var quote byte
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\\' && quote != '\'':
			i++
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0:
		case c == '\'' || c == '"':
			quote = c
		case operatorAt(line, i) != "":
			return fmt.Errorf("no shell runs the command, so %s would be an argument: write /bin/sh -c 'COMMAND', or put the argument in quotes",
				operatorAt(line, i))
		}
	}
	return nil
}

// operatorAt returns the operator that begins at an index of a line, or "".
func operatorAt(line string, i int) string {
	for _, operator := range []string{"&&", "||", "$(", "|", ";", "<", ">", "`"} {
		if strings.HasPrefix(line[i:], operator) {
			return operator
		}
	}
	isEdge := func(at int) bool {
		outside := at < 0 || at == len(line)
		return outside || line[at] == ' ' || line[at] == '\t'
	}
	if line[i] == '&' && (isEdge(i-1) || isEdge(i+1)) {
		return "&"
	}
	return ""
}
