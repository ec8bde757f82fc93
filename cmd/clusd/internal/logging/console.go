package logging

import (
	"bytes"
	"fmt"
	"io"
	"unicode"
	"unicode/utf8"

	"github.com/rs/zerolog"

	"clusd/internal/api/output"
	"clusd/internal/text/usertext"
)

// newConsole returns a writer of the console format. No logged text can break its line, reorder it or
// send a command to the terminal.
func newConsole(w io.Writer, color bool) io.Writer {
	return zerolog.ConsoleWriter{
		Out: escaper{w}, NoColor: !color, TimeFormat: "2006-01-02 15:04:05.000",
		FormatPrepare: func(event map[string]any) error {
			if message, ok := event[zerolog.MessageFieldName].(string); ok {
				event[zerolog.MessageFieldName] = output.Escape(message)
			}
			return nil
		},
	}
}

// escaper escapes the unsafe characters that JSON allows, which zerolog leaves in lists and objects.
// It passes C0 controls on: those of fields are escaped already, and the others are colors.
type escaper struct{ out io.Writer }

func (e escaper) Write(line []byte) (int, error) {
	var escaped []byte
	for rest := line; ; {
		i := bytes.IndexFunc(rest, func(r rune) bool { return r >= unicode.MaxASCII && usertext.Unsafe(r) })
		if i < 0 {
			_, err := e.out.Write(append(escaped, rest...))
			return len(line), err
		}
		r, size := utf8.DecodeRune(rest[i:])
		escaped, rest = fmt.Appendf(append(escaped, rest[:i]...), `\u%04x`, r), rest[i+size:]
	}
}
