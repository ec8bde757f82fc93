package documents

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	codeBlock = regexp.MustCompile("(?ms)^```.*?^```$")
	link      = regexp.MustCompile(`\]\(([^):#\s]*)(?:#([^)]*))?\)`)
	heading   = regexp.MustCompile(`(?m)^#+ (.*)$`)
)

// prose returns a page without its code blocks.
func prose(t *testing.T, page string) string {
	t.Helper()
	return codeBlock.ReplaceAllString(read(t, page), "")
}

// anchors returns the names that GitHub gives to the headings of a page.
func anchors(t *testing.T, page string) (names []string) {
	t.Helper()
	dropped := regexp.MustCompile(`[^\w\- ]`)
	for _, m := range heading.FindAllStringSubmatch(prose(t, page), -1) {
		names = append(names, strings.ReplaceAll(dropped.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return names
}

// topFolders returns a pattern for the directories at the top of the source tree, except those that
// builds and git create.
func topFolders(t *testing.T) string {
	t.Helper()
	entries, err := os.ReadDir(root)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, entry := range entries {
		if entry.IsDir() && !slices.Contains([]string{".cache", ".git", "bin", "dist"}, entry.Name()) {
			names = append(names, regexp.QuoteMeta(entry.Name()))
		}
	}
	return strings.Join(names, "|")
}

// Every file and heading that a page links to or names exists.
func TestLinks(t *testing.T) {
	named := regexp.MustCompile("`((?:" + topFolders(t) + `)/[\w/.-]+)` + "`")
	for _, page := range append(pages(t), root+"/CONTRIBUTING.md", root+"/CHANGELOG.md") {
		for _, m := range named.FindAllStringSubmatch(prose(t, page), -1) {
			if _, err := os.Stat(filepath.Join(root, m[1])); err != nil && filepath.Base(page) != "CHANGELOG.md" {
				t.Errorf("%s: %v", page, err)
			}
		}
		for _, m := range link.FindAllStringSubmatch(prose(t, page), -1) {
			target := page
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(page), m[1])
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: %v", page, err)
			} else if m[2] != "" && !slices.Contains(anchors(t, target), m[2]) {
				t.Errorf("%s: %s has no heading #%s", page, target, m[2])
			}
		}
	}
}

// The index of each directory links to all of its pages.
func TestIndexes(t *testing.T) {
	for _, page := range pages(t) {
		dir, name := filepath.Split(page)
		if name != "README.md" && !strings.Contains(read(t, dir+"README.md"), "]("+name+")") {
			t.Errorf("%sREADME.md does not link to %s", dir, name)
		}
	}
}

// Only the pages for contributors, and the methods of measurements, name tests.
func TestManualNamesNoTests(t *testing.T) {
	test := regexp.MustCompile(`\b(Test|Fuzz)[A-Z]\w+|\bgo test\b`)
	for _, page := range pages(t) {
		if part := filepath.Base(filepath.Dir(page)); !slices.Contains([]string{"tutorial", "guides", "explanations", "reference"}, part) {
			continue
		}
		visible := regexp.MustCompile(`(?s)<!--.*?-->`).ReplaceAllString(read(t, page), "")
		if names := test.FindAllString(visible, -1); names != nil {
			t.Errorf("%s names %q", page, names)
		}
	}
}

// The changelog begins with the version that the programs and packages get. Each section begins
// with the date of its release. Only the first may say instead that it is not released yet.
func TestVersion(t *testing.T) {
	version := strings.TrimSpace(read(t, root+"/VERSION"))
	changelog := read(t, root+"/CHANGELOG.md")
	first := regexp.MustCompile(`(?m)^## (.*)$`).FindStringSubmatch(changelog)
	if !regexp.MustCompile(`^\d+\.\d+\.\d+$`).MatchString(version) || first == nil || first[1] != version {
		t.Errorf("VERSION has %q, and the changelog begins with %q", version, first)
	}
	released := regexp.MustCompile(`^Released on ([\d-]+)`)
	for i, section := range regexp.MustCompile(`(?m)^## (.*)\n*(.*)`).FindAllStringSubmatch(changelog, -1) {
		release, line := section[1], section[2]
		if i == 0 && line == "Not released yet." {
			continue
		}
		if date := released.FindStringSubmatch(line); date == nil {
			t.Errorf(`%s begins with %q, want "Released on YYYY-MM-DD"`, release, line)
		} else if _, err := time.Parse(time.DateOnly, date[1]); err != nil {
			t.Errorf("date of %s: %v", release, err)
		}
	}
}
