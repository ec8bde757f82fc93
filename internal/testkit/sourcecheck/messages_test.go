package sourcecheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// mayReadMessages lists the files that may search the text of a message, and why.
var mayReadMessages = map[string]string{
	"clusdb/internal/disk/disk.go":                "Badger has no error value for a locked directory",
	"internal/host/kdc/kdc.go":                    "the Kerberos library gives the code only as text",
	"opnums/client/kerberos.go":                   "the Kerberos library gives the code only as text",
	"internal/text/yamltext/parse.go":             "the YAML library has no error values",
	"internal/api/reason/reason.go":               "it only avoids naming the subject twice",
	"resmon/blame.go":                             "the guardian of a release sends no flag",
	"internal/frontend/manifest/restore.go":       "the server of a release sends no flag",
	"internal/workload/postgres/agent/copy.go":    "pg_basebackup has one exit status for all failures",
	"internal/workload/postgres/agent/rewind.go":  "pg_rewind has one exit status for all failures",
	"internal/workload/postgres/agent/inspect.go": "postgres has one exit status for all failures",

	"internal/workload/postgres/agent/settings_rollback.go": "postgres has one exit status for all refused settings",

	"internal/workload/postgres/backrest/expire.go": "pgBackRest has no exit status for a full repository",
	"internal/workload/postgres/backup/notes.go":    "pgBackRest has no exit status for a missing backup",
	"internal/workload/fileserver/serverdomain.go":  "net has one exit status for all failures of a join",
}

var (
	search  = regexp.MustCompile(`^strings\.(Contains|HasPrefix|HasSuffix|Index)$|\.(MatchString|FindString\w*)$`)
	message = regexp.MustCompile(`\.Error\(\)|\.(Reason|Cause|Text|Why|What|Message|Failure|Refusal)\)*$|^(reason|why|message)$`)
)

// searches returns the places where source code searches an error or a reason.
func searches(t *testing.T, name string, source []byte) (found []token.Position) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		call, ok := node.(*ast.CallExpr)
		if !ok || len(call.Args) == 0 {
			continue
		}
		if f, named := call.Fun.(*ast.SelectorExpr); named && search.MatchString(types.ExprString(f)) && message.MatchString(types.ExprString(call.Args[0])) {
			found = append(found, files.Position(call.Pos()))
		}
	}
	return found
}

// Rewording a message must not change what the product does.
func TestNoDecisionByTheTextOfAMessage(t *testing.T) {
	root := os.DirFS("../../..")
	needed := map[string]bool{}
	err := fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != "." && (d.Name()[0] == '.' || slices.Contains([]string{"conformance", "testkit", "testdata", "node_modules"}, d.Name())):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(root, path)
		for _, at := range searches(t, path, source) {
			if needed[path] = true; mayReadMessages[path] == "" {
				t.Errorf("%v searches the text of a message: send a flag or an error value instead", at)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for path := range mayReadMessages {
		if !needed[path] {
			t.Errorf("%s needs no exception", path)
		}
	}
}

func TestSearchesAreFound(t *testing.T) {
	for call, want := range map[string]int{
		`strings.Contains(e.Text, guard.LeaseOver)`: 1,
		`strings.HasPrefix(fold(err.Error()), "a")`: 1,
		`pattern.MatchString(reason)`:               1,
		`strings.HasPrefix(p.Text("Image"), "-")`:   0,
	} {
		if got := searches(t, "a.go", []byte("package a; var _ = "+call)); len(got) != want {
			t.Errorf("%s: found %v", call, got)
		}
	}
}
