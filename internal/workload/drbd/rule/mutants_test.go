package rule

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestMutants compiles the package again, with a copy of rule.go in which a switch can take out any
// one condition or assignment. So a new condition has its mutant at once.

var (
	mutant      = -1     // the index of the one that is switched on
	mutantNames []string // set only by that copy

	searchedSeeds = flag.Uint64("search", 0, "look for sharp seeds up to this one")
	chosenMutants = flag.String("mutants", "", "try only the mutants that match this expression")
)

// sharpSeeds catch mutants that few runs do. A change of the rule or the model can blunt them.
var sharpSeeds = []uint64{218, 261, 267, 299, 401, 416, 420, 592, 637, 1071, 1215, 1376, 2018, 2063, 3434, 4730, 6128}

type mutator struct {
	source   string
	function string
	inserts  map[token.Pos]string
	names    []string
}

// wrap surrounds a node with text. before has a verb for the mutant's index.
func (m *mutator) wrap(n ast.Node, change, before, after string) {
	m.inserts[n.Pos()] += fmt.Sprintf(before, len(m.names))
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

func mutatedRule(t *testing.T) (text []byte) {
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
	return fmt.Appendf(text, "func init() { mutantNames = %#v }\n", m.names)
}

func TestMutants(t *testing.T) {
	if mutantNames != nil {
		catchMutants(t)
		return
	}
	dir := t.TempDir()
	rule, overlay := filepath.Join(dir, "rule.go"), filepath.Join(dir, "overlay.json")
	replace, _ := json.Marshal(map[string]any{"Replace": map[string]string{"rule.go": rule}})
	for name, text := range map[string][]byte{rule: mutatedRule(t), overlay: replace} {
		if err := os.WriteFile(name, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	out, err := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-overlay", overlay, "-v", "-run", "^TestMutants$",
		"-search", fmt.Sprint(*searchedSeeds), "-mutants", *chosenMutants).CombinedOutput()
	if t.Logf("%s", out); err != nil || !strings.Contains(string(out), "the model has caught") {
		t.Fatalf("the run of the mutants has failed: %v", err)
	}
}

func catchMutants(t *testing.T) {
	t.Helper()
	const commonSeeds = 150
	seeds := append([]uint64{}, sharpSeeds...)
	for seed := range uint64(commonSeeds) {
		seeds = append(seeds, seed)
	}
	fails := func(seed uint64) bool { return newWorld(seed).simulate() != nil }
	if slices.ContainsFunc(seeds, fails) || checkCases() != nil {
		t.Fatal("the rule itself fails")
	}
	caught, chosen := 0, regexp.MustCompile(*chosenMutants)
	for i, name := range mutantNames {
		if mutant = i; !chosen.MatchString(name) {
			continue
		}
		found := slices.ContainsFunc(seeds, fails)
		for seed := uint64(commonSeeds); !found && seed < *searchedSeeds; seed++ {
			if found = fails(seed); found {
				t.Logf("the sharp seed %d catches %s: %v", seed, name, newWorld(seed).simulate())
				seeds = append(seeds, seed)
			}
		}
		switch {
		case found:
			caught++
		case checkCases() != nil:
			t.Logf("only a case catches %s", name)
		default:
			t.Errorf("nothing catches %s: remove it, add a case, or try -search", name)
		}
	}
	t.Logf("the model has caught %d of %d mutants", caught, len(mutantNames))
}

// markOnly is a simpler rule: the record only marks the copy that is behind.
func markOnly(r Record, f Facts) Step {
	d := newDecision(r, f)
	switch fit := unmarked(r, f); {
	case f.Disk == DiskDetached:
		return Step{Action: Attach}
	case f.Frozen && !fit:
		return Step{Action: Abandon}
	case f.Frozen:
		d.peer.Standing = Behind
		return d.swap(Thaw)
	case fit && f.Wanted && !f.Primary && f.Linked() && !f.PeerPrimary:
		return d.swap(Promote)
	case fit && f.Wanted && !f.Primary:
		d.peer.Standing = Behind
		return d.standingAlone(func() Step { return d.swap(PromoteAlone) })
	case f.Link == StandAlone:
		return Step{Action: Connect}
	case d.own.Standing == Behind && f.InSync():
		d.own.Standing = Unknown
		return d.swap(Wait)
	}
	return Step{}
}

func unmarked(r Record, f Facts) bool {
	return r.Copies[f.Self].Standing != Behind && f.Disk == DiskUpToDate
}

func TestMarkAloneLosesWrites(t *testing.T) {
	for seed := range *seedCount {
		w := newWorld(seed)
		w.rule, w.promotable, w.eager = markOnly, unmarked, false
		w.adopt()
		if w.suffer(mildFaults); errors.Is(w.err, errLost) {
			t.Logf("seed %d: %v", seed, w.err)
			return
		}
	}
	t.Error("the model does not show why the rule needs more than a mark")
}
