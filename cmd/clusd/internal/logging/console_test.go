package logging

import (
	"errors"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"clusd/internal/text/usertext"
)

func TestConsoleEscapesControls(t *testing.T) {
	const text = "ü\u009b\u0085\u202e\u2066\u2028\x7f\x1b[2J\nforged"
	var out strings.Builder
	log := zerolog.New(newConsole(&out, false))
	log.Info().Strs("names", []string{text}).Str("user", text).Err(errors.New(text)).Dict("more", zerolog.Dict().Str("a", text)).Msg(text)
	line := strings.TrimSuffix(out.String(), "\n")
	if strings.ContainsFunc(line, usertext.Unsafe) || strings.Count(line, `ü\u009b\u0085\u202e`) != 5 {
		t.Errorf("the line is %q", line)
	}
	out.Reset()
	log = zerolog.New(newConsole(&out, true))
	t.Setenv("NO_COLOR", "")
	if log.Info().Msg("plain"); !strings.Contains(out.String(), "\x1b[") {
		t.Errorf("the colors are lost: %q", out.String())
	}
}
