package advice

import (
	"reflect"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"clusd/internal/api/reason"
)

func TestCommands(t *testing.T) {
	for text, want := range map[string][][]string{
		"clusctl: see /etc/clusd now":                    nil,
		"late (fix that, then: clusctl clone set A=1,2)": {{"clusctl", "clone", "set", "A=1,2"}},
		`run clusd join, or clusctl why "a b"; done`:     {{"clusd", "join"}, {"clusctl", "why", "a b"}},
	} {
		if got := Commands(text); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %q", text, got)
		}
	}
}

func FuzzCommands(f *testing.F) {
	f.Add("Anna's (old); shop.")
	f.Fuzz(func(t *testing.T, name string) {
		Commands(name)
		if quoted := reason.ShellQuote(name); quoted != name {
			if got := Commands("run clusctl why " + quoted + "; then wait")[0]; !reflect.DeepEqual(got, []string{"clusctl", "why", name}) {
				t.Errorf("%q", got)
			}
		}
	})
}

func TestCheck(t *testing.T) {
	root, group, online := &cobra.Command{Use: "clusctl"}, &cobra.Command{Use: "group"}, &cobra.Command{Use: "online"}
	online.Flags().Bool("wait", false, "")
	group.AddCommand(online)
	root.AddCommand(group)
	for line, valid := range map[string]bool{
		"clusctl group online X --wait": true, "clusctl does not --do that": true,
		"clusctl groups online": false, "clusctl group start X": false, "clusctl group online X --yes": false,
	} {
		if err := Check(root, strings.Fields(line)); (err == nil) != valid {
			t.Errorf("%s: %v", line, err)
		}
	}
}
