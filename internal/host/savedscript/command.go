package savedscript

import (
	"bytes"
	"context"
	"os/exec"
	"regexp"
	"strings"
)

// interpreter returns the program that the first line of a script names, and its argument if there
// is one. It reads the line as Linux does, and returns nil if Linux would not run it.
func interpreter(text []byte) []string {
	const blanks = " \t"
	first, _, _ := bytes.Cut(text, []byte("\n"))
	line, isScript := strings.CutPrefix(string(first), "#!")
	line = strings.Trim(line, blanks)
	if !isScript || line == "" {
		return nil
	}
	end := strings.IndexAny(line, blanks)
	if end < 0 {
		return []string{line}
	}
	return []string{line[:end], strings.TrimLeft(line[end:], blanks)}
}

// shell matches the interpreters that take the option -c with a value for $0.
var shell = regexp.MustCompile(`^\S*/(env )?(sh|bash|dash)( -[a-z]+)?$`)

// command returns the command for the script text in the file saved. It names the interpreter,
// because /run may forbid the execution of files. A shell gets the original path as $0, so that the
// script finds the files beside it.
func command(text []byte, saved, original string) Version {
	words := interpreter(text)
	v := Version{Saved: true, Path: words[0], Args: words[1:]}
	if shell.MatchString(strings.Join(words, " ")) {
		v.Args = append(v.Args, "-c", ". '"+strings.ReplaceAll(saved, "'", `'\''`)+"'", original)
	} else {
		v.Args = append(v.Args, saved)
	}
	return v
}

// HasSyntaxError reports whether the present version is a shell script that its shell cannot parse.
// Such a script may still work, as one does that changes the options of the parser.
func (s Script) HasSyntaxError(ctx context.Context) bool {
	const syntaxError = 2   // the exit status of the shells
	text, _ := read(s.Path) // no text is no shell script
	words := interpreter(text)
	if !shell.MatchString(strings.Join(words, " ")) {
		return false
	}
	parse := exec.CommandContext(ctx, words[0], append(words[1:], "-n", s.Path)...)
	return parse.Run() != nil && parse.ProcessState.ExitCode() == syntaxError
}
