package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// Every command has a manual page that lists its flags. The main page lists the same exit codes as
// docs/reference/clusctl.md.
func TestMan(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	root := newApp().root()
	if err := writeMan(root, dir); err != nil {
		t.Fatal(err)
	}
	pages := 0
	var check func(cmd *cobra.Command)
	check = func(cmd *cobra.Command) {
		if !cmd.IsAvailableCommand() && cmd.HasParent() || cmd.Name() == "completion" {
			return
		}
		text, err := os.ReadFile(filepath.Join(dir, strings.ReplaceAll(cmd.CommandPath(), " ", "-")+".1"))
		if err != nil {
			t.Fatal(err)
		}
		pages++
		plain := strings.ReplaceAll(string(text), `\-`, "-")
		for _, part := range append(strings.Fields(cmd.LocalFlags().FlagUsages()), ".SH NAME") {
			part = strings.TrimSuffix(part, "[=true|false]") // pflag's help adds that to a switch
			if name, ok := strings.CutPrefix(part, "--"); ok && !strings.Contains(plain, "--"+name) {
				t.Errorf("the page of %s does not have %s", cmd.CommandPath(), part)
			}
		}
		for line := range strings.Lines(cmd.Example) {
			if !strings.Contains(plain, strings.TrimSpace(line)) {
				t.Errorf("the page of %s does not have the example %s", cmd.CommandPath(), line)
			}
		}
		for _, sub := range cmd.Commands() {
			check(sub)
		}
	}
	check(root)
	if pages < 80 {
		t.Errorf("only %d pages", pages)
	}
	doc, err := os.ReadFile("../../docs/reference/clusctl.md")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(dir, "clusctl.1"))
	if err != nil {
		t.Fatal(err)
	}
	for code, what := range exitCodes {
		plain := strings.NewReplacer("`", "", "\\", "").Replace
		if !strings.Contains(plain(string(doc)), what) || !strings.Contains(plain(string(page)), what) {
			t.Errorf("exit code %d is not documented as %q", code, what)
		}
	}
}
