package advice

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// unknown stands for the part of a text that is known only when the program runs.
const unknown = "X"

// Text is a string in the product's source code.
type Text struct {
	Position token.Position
	Value    string
	Kinds    []string // the kinds of findings that the same call or literal names
}

// Texts returns the strings below root that name clusctl or clusd. It leaves out tests.
func Texts(root string) ([]Text, error) {
	positions := token.NewFileSet()
	var files []*ast.File
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".cache", ".git", "conformance", "node_modules", "testdata", "testkit"}, d.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
		files = append(files, file)
		return err
	})
	if err != nil {
		return nil, err
	}
	var list []Text
	kinds := kindConstants(files)
	for _, file := range files {
		ast.PreorderStack(file, nil, func(n ast.Node, stack []ast.Node) bool {
			value, isText := flatten(n)
			if isText && start.MatchString(value) {
				list = append(list, Text{positions.Position(n.Pos()), verb.ReplaceAllString(value, unknown), kindsBeside(stack, kinds)})
			}
			return !isText
		})
	}
	return list, nil
}

var verb = regexp.MustCompile(`%[\[\].\d]*[a-z]`)

// flatten returns the value of a string, or of a sum with strings.
func flatten(n ast.Node) (value string, isText bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		value, _ = strconv.Unquote(n.Value) // a number has no text
		return value, n.Kind == token.STRING
	case *ast.BinaryExpr:
		left, leftIsText := flatten(n.X)
		right, rightIsText := flatten(n.Y)
		return left + right, n.Op == token.ADD && (leftIsText || rightIsText)
	}
	return unknown, false
}

// kindConstants maps the Go names of the kinds of findings to their values.
func kindConstants(files []*ast.File) map[string][]string {
	kinds := map[string][]string{}
	for _, file := range files {
		for n := range ast.Preorder(file) {
			spec, ok := n.(*ast.ValueSpec)
			if !ok || len(spec.Values) != 1 {
				continue
			}
			if of, named := spec.Type.(*ast.Ident); named && (of.Name == "Kind" && file.Name.Name == "health" || of.Name == "FindingKind") {
				value, _ := flatten(spec.Values[0])
				kinds[spec.Names[0].Name] = append(kinds[spec.Names[0].Name], value)
			}
		}
	}
	return kinds
}

// kindsBeside returns the kinds in the innermost expression around a text that has any. A name that
// two kinds share does not count.
func kindsBeside(stack []ast.Node, kinds map[string][]string) (found []string) {
	for _, around := range slices.Backward(stack) {
		if _, ok := around.(ast.Expr); !ok || found != nil {
			break
		}
		for n := range ast.Preorder(around) {
			if name, ok := n.(*ast.Ident); ok && len(kinds[name.Name]) == 1 {
				found = append(found, kinds[name.Name]...)
			}
		}
	}
	return found
}
