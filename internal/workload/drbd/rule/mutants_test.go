package rule

import (
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestMutants compiles the tests of the rule and of the agent with a copy of rule.go in which a switch
// can take out any one condition or assignment. So a new condition has its mutant at once.

var (
	searchedSeeds = flag.Uint64("search", 150, "how many runs of the model to try for each mutant")
	chosenMutants = flag.String("mutants", "", "try only the mutants that match this expression, and only on the model")
)

// markOnlyMutant replaces the whole rule. The other mutants are numbered from 1.
const markOnlyMutant = -1

// markOnlyFunctions are the replacements in testdata/mutant.go.
var markOnlyFunctions = map[string]string{"Next": "markOnly", "Promotable": "unmarked"}

type mutator struct {
	source   string
	function string
	inserts  map[token.Pos]string
	names    []string
}

// wrap surrounds a node with text. before has a verb for the mutant's number.
func (m *mutator) wrap(n ast.Node, change, before, after string) {
	m.inserts[n.Pos()] += fmt.Sprintf(before, len(m.names)+1)
	m.inserts[n.End()] = after + m.inserts[n.End()]
	m.names = append(m.names, fmt.Sprintf("%s: %s %s", m.function, change, m.source[n.Pos()-1:n.End()-1]))
}

// drop takes out operands of a chain of && or ||.
func (m *mutator) drop(op token.Token, operands ...ast.Expr) {
	for _, e := range operands {
		switch chain, ok := e.(*ast.BinaryExpr); {
		case ok && chain.Op == op:
		case op == token.LAND:
			m.wrap(e, "always", "(mutant == %d || ", ")")
		case op == token.LOR:
			m.wrap(e, "never", "(mutant != %d && ", ")")
		}
	}
}

func (m *mutator) skip(list []ast.Stmt) {
	for _, s := range list {
		_, counts := s.(*ast.IncDecStmt)
		if a, ok := s.(*ast.AssignStmt); counts || ok && a.Tok != token.DEFINE && m.function != "newDecision" {
			m.wrap(s, "skip", "if mutant != %d { ", " }")
		}
	}
}

func (m *mutator) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.FuncDecl:
		m.function = n.Name.Name
		if other := markOnlyFunctions[m.function]; other != "" {
			m.inserts[n.Body.Lbrace+1] = fmt.Sprintf("if mutant == %d { return %s(r, f) }", markOnlyMutant, other)
		}
	case *ast.BinaryExpr:
		m.drop(n.Op, n.X, n.Y)
	case *ast.IfStmt:
		m.drop(token.LOR, n.Cond)
	case *ast.CaseClause:
		m.drop(token.LOR, n.List...)
		m.skip(n.Body)
	case *ast.BlockStmt:
		m.skip(n.List)
	}
	return true
}

func mutatedRule(t *testing.T) (text []byte, names []string) {
	t.Helper()
	code, err := os.ReadFile("rule.go")
	if err != nil {
		t.Fatal(err)
	}
	file, err := parser.ParseFile(token.NewFileSet(), "", code, 0)
	if err != nil {
		t.Fatal(err)
	}
	m := mutator{source: string(code), inserts: map[token.Pos]string{}} //nolint:exhaustive // positions are no enumeration
	ast.Inspect(file, m.visit)
	for i, c := range code {
		text = append(append(text, m.inserts[token.Pos(i+1)]...), c)
	}
	return text, m.names
}

// mutatedTests is the directory of the test binaries that have the switch.
type mutatedTests string

func compileMutants(t *testing.T) (_ mutatedTests, names []string) {
	t.Helper()
	dir := t.TempDir()
	rule, overlay := filepath.Join(dir, "rule.go"), filepath.Join(dir, "overlay.json")
	source, names := mutatedRule(t)
	replace, _ := json.Marshal(map[string]any{"Replace": map[string]string{"rule.go": rule, "mutant.go": "testdata/mutant.go"}})
	for name, text := range map[string][]byte{rule: source, overlay: replace} {
		if err := os.WriteFile(name, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", dir+"/", ".", "../agent")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("compile the mutants: %v\n%s", err, out)
	}
	return mutatedTests(dir), names
}

// failure runs one test with a mutant. It returns the output, or "" if the test passes.
func (dir mutatedTests) failure(t *testing.T, mutant int, binary, test string, flags ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join(string(dir), binary), append(flags, "-test.run=^"+test+"$")...)
	cmd.Env = append(os.Environ(), fmt.Sprint("RULE_MUTANT=", mutant))
	out, err := cmd.CombinedOutput()
	if err == nil {
		return ""
	}
	if !strings.Contains(string(out), "--- FAIL: "+test) {
		t.Fatalf("%s ended without a result: %v\n%s", test, err, out)
	}
	return string(out)
}

func (dir mutatedTests) caseFailure(t *testing.T, mutant int) string {
	t.Helper()
	return dir.failure(t, mutant, "rule.test", "TestCases")
}

func (dir mutatedTests) modelFailure(t *testing.T, mutant int, seeds uint64) string {
	t.Helper()
	return dir.failure(t, mutant, "agent.test", "TestModel", fmt.Sprint("-seeds=", seeds))
}

func TestMutants(t *testing.T) {
	tests, names := compileMutants(t)
	if out := tests.caseFailure(t, 0) + tests.modelFailure(t, 0, 0); out != "" {
		t.Fatalf("the rule itself fails:\n%s", out)
	}
	t.Run("conditions", func(t *testing.T) {
		chosen, byCases := regexp.MustCompile(*chosenMutants), 0
		for i, name := range names {
			if !chosen.MatchString(name) {
				continue
			}
			if *chosenMutants == "" && tests.caseFailure(t, i+1) != "" {
				byCases++
				continue
			}
			if out := tests.modelFailure(t, i+1, *searchedSeeds); out != "" {
				t.Logf("the model catches %s with %s", name, regexp.MustCompile(`-seed .*`).FindString(out))
			} else {
				t.Errorf("nothing catches %s: remove it, add a case, or try -search", name)
			}
		}
		t.Logf("the cases catch %d of %d mutants", byCases, len(names))
	})
	t.Run("a mark alone loses writes", func(t *testing.T) {
		out := tests.failure(t, markOnlyMutant, "agent.test", "TestMildFaults", "-seeds=200000")
		if !strings.Contains(out, "a node serves without an acknowledged write") {
			t.Errorf("the model does not show why the rule needs more than a mark:\n%s", out)
		}
	})
}
