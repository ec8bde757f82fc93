//go:build system || long

package documents

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/testkit/need"
)

// buildSite builds the manual of a source tree. It returns the site's path and the build's output.
func buildSite(t *testing.T, tree string) (site, output string, err error) {
	t.Helper()
	need.Programs(t, "mkdocs", "esbuild")
	site = filepath.Join(t.TempDir(), "manual")
	out, err := exec.CommandContext(t.Context(), tree+"/packaging/manual/build", site).CombinedOutput()
	return site, string(out), err
}

// The site has every page. Opened from its files, it can be searched, and requests nothing else.
func TestSite(t *testing.T) {
	need.Root(t, "to run the browser without a network")
	need.Programs(t, "node", "unshare")
	chromium, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatal(err)
	}
	modules, err := filepath.Abs(root + "/internal/frontend/console/web/node_modules")
	if err != nil {
		t.Fatal(err)
	}
	if _, err = os.Stat(modules); err != nil {
		t.Fatalf("needs the npm packages that make console-deps installs: %v", err)
	}

	site, output, err := buildSite(t, root)
	if err != nil {
		t.Fatalf("build the site: %v\n%s", err, output)
	}
	toHTML := strings.NewReplacer("README.md", "index.html", ".md", ".html")
	for _, page := range pages(t) {
		name, inDocs := strings.CutPrefix(page, root+"/docs/")
		if inDocs && !strings.Contains(read(t, filepath.Join(site, toHTML.Replace(name))), "<h1") {
			t.Errorf("the site lacks the text of %s", name)
		}
	}

	cmd := exec.CommandContext(t.Context(), "unshare", "--net", "node", "testdata/site.cjs", chromium, site)
	cmd.Env = []string{"HOME=" + t.TempDir(), "NODE_PATH=" + modules, "PATH=" + os.Getenv("PATH")}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("use the site: %v\n%s", err, out)
	}
}

// The build names each fault of the pages, fails, and leaves no site.
func TestSiteRefusesFaults(t *testing.T) {
	tree := t.TempDir()
	if err := os.CopyFS(tree+"/packaging/manual", os.DirFS(root+"/packaging/manual")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(tree+"/docs", 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"VERSION":         "1.0.0",
		"LICENSE":         "",
		"README.md":       "# About",
		"CHANGELOG.md":    "# Changes",
		"CONTRIBUTING.md": "# Contributing",
		"docs/orphan.md":  "# Orphan",
		"docs/README.md": "# Start\n[a](../README.md#about) [b](../CHANGELOG.md#gone) [c](../CONTRIBUTING.md)\n" +
			"[d](gone.md) [e](../VERSION) ![f](https://host.invalid/f.png) <NODE>",
	} {
		if err := os.WriteFile(filepath.Join(tree, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	site, output, err := buildSite(t, tree)
	if err == nil {
		t.Error("the build has succeeded")
	}
	faults := []string{"has no heading #gone", "has no file gone.md", "is on another host", "'<NODE>' as code", "orphan.md: the README.md"}
	for _, want := range faults {
		if !strings.Contains(output, want) {
			t.Errorf("the output lacks %q:\n%s", want, output)
		}
	}
	if got := strings.Count(output, "WARNING"); got != len(faults) {
		t.Errorf("%d warnings, want %d:\n%s", got, len(faults), output)
	}
	if _, err = os.Stat(site); err == nil {
		t.Error("the build has left a site")
	}
}
