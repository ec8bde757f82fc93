//go:build system || long

package postgresql

import (
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// wantNoPasswordOnDisk searches the directories of clusd and of PostgreSQL for both passwords.
func (c *cluster) wantNoPasswordOnDisk() {
	c.tb.Helper()
	files, _ := filepath.Glob(c.Members[0].RunDir() + "/clusd-postgresql/*/server/pgpass")
	if len(files) != 1 {
		c.tb.Fatalf("password files in /run: %q", files)
	}
	line, err := os.ReadFile(files[0])
	c.check(err)
	patterns := slices.Concat(encodings(c.password), encodings(strings.TrimSpace(strings.TrimPrefix(string(line), "*:*:*:*:"))))
	grep := exec.Command("grep", "-rlsF", "-D", "skip", "-f", "-", c.memory)
	for _, m := range c.Members {
		grep.Args = append(grep.Args, m.Dir)
	}
	grep.Env = []string{"LC_ALL=C"}
	grep.Stdin = strings.NewReader(strings.Join(patterns, "\n"))
	out, err := grep.Output() // it fails if a file vanishes
	found := strings.Fields(string(out))
	if !slices.Contains(found, files[0]) {
		c.tb.Errorf("the search misses %s: %v", files[0], err)
	}
	for _, m := range c.Members {
		found = slices.DeleteFunc(found, func(file string) bool { return strings.HasPrefix(file, m.RunDir()+"/") })
	}
	if len(found) > 0 {
		c.tb.Errorf("a password is outside /run, in %q", found)
	}
}

// encodings returns an ASCII text as it is, in UTF-16, and in base64 at each alignment.
func encodings(text string) []string {
	list := []string{text, strings.Join(strings.Split(text, ""), "\x00")}
	for skip := range 3 {
		rest := text[skip:]
		list = append(list, base64.StdEncoding.EncodeToString([]byte(rest[:len(rest)/3*3])))
	}
	return list
}
