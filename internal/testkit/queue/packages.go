package main

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// testPackage is a package with its tests under one choice of build tags.
type testPackage struct {
	importPath string
	dir        string   // relative to the root of the source tree
	tests      []string // its top-level tests, fuzz targets and examples
}

// catalog lists the packages of the module in the current directory. It reads the source, because a
// test program that lists its tests runs TestMain, which may start a cluster.
type catalog struct {
	byTags map[string][]testPackage
	byFile map[string][]string
}

func newCatalog() *catalog {
	return &catalog{byTags: map[string][]testPackage{}, byFile: map[string][]string{}}
}

// packages returns the packages under the given build tags, which commas separate.
func (c *catalog) packages(tags string) ([]testPackage, error) {
	if list, known := c.byTags[tags]; known {
		return list, nil
	}
	// With -e, the compiler reports a broken package later. That makes for a better message.
	out, err := output("go", "list", "-e", "-find", "-tags", tags, "-json=ImportPath,Module,TestGoFiles,XTestGoFiles", "./...")
	if err != nil {
		return nil, err
	}
	var list []testPackage
	for decoder := json.NewDecoder(strings.NewReader(out)); decoder.More(); {
		var listed struct {
			ImportPath                string
			Module                    struct{ Path string }
			TestGoFiles, XTestGoFiles []string
		}
		if err = decoder.Decode(&listed); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		p := testPackage{importPath: listed.ImportPath, dir: filepath.Clean("." + strings.TrimPrefix(listed.ImportPath, listed.Module.Path))}
		if p.tests, err = c.testsIn(p.dir, slices.Concat(listed.TestGoFiles, listed.XTestGoFiles)); err != nil {
			return nil, err
		}
		list = append(list, p)
	}
	c.byTags[tags] = list
	return list, nil
}

// everyFile returns the tests of each test file, whatever its build tags are. go list leaves out a
// directory in which the tags select no file.
func (c *catalog) everyFile() (list []testPackage, err error) {
	err = filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := entry.Name()
		hasNoPackages := name[0] == '.' || name == "testdata" || name == "node_modules"
		if entry.IsDir() && path != "." && hasNoPackages {
			return fs.SkipDir
		}
		if strings.HasSuffix(name, "_test.go") && name[0] != '.' {
			p := testPackage{dir: filepath.Dir(path)}
			p.tests, err = c.testsIn(p.dir, []string{name})
			list = append(list, p)
		}
		return err
	})
	return list, err
}

func (c *catalog) testsIn(dir string, files []string) (tests []string, err error) {
	for _, name := range files {
		path := filepath.Join(dir, name)
		if _, known := c.byFile[path]; !known {
			if c.byFile[path], err = testsInFile(path); err != nil {
				return nil, err
			}
		}
		tests = append(tests, c.byFile[path]...)
	}
	return tests, nil
}

var testFunction = regexp.MustCompile(`^(Test|Fuzz)($|\P{Ll})`)

// isTest reports whether a function is a test or a fuzz target.
func isTest(f *ast.FuncDecl) bool {
	return f.Recv == nil && f.Name.Name != "TestMain" && testFunction.MatchString(f.Name.Name)
}

// testsInFile returns the names of the functions that go test runs.
func testsInFile(path string) (tests []string, err error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, declaration := range file.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && isTest(f) {
			tests = append(tests, f.Name.Name)
		}
	}
	for _, example := range doc.Examples(file) {
		if example.Output != "" || example.EmptyOutput {
			tests = append(tests, "Example"+example.Name)
		}
	}
	return tests, nil
}

// sourceFiles returns the sorted files that git does not ignore, whether they are committed or not.
func sourceFiles() ([]string, error) {
	out, err := output("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Sorted(strings.SplitSeq(out, "\x00")), func(path string) bool {
		_, err := os.Lstat(path) // git lists a deleted file until the deletion is staged
		return err != nil
	}), nil
}

// output runs a program and returns its standard output.
func output(name string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, args[0], err, strings.TrimSpace(stderr.String()))
	}
	return string(out), nil
}
