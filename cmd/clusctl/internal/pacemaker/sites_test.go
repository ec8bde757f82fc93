package pacemaker

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The rule that selects the configurations of real sites among Pacemaker's scheduler tests.
var (
	toyAgent = regexp.MustCompile(`(?i)dummy|stateful|^ping|^delay$`)
	// The nodes of handwritten tests, and those of the test clusters of Pacemaker's developers.
	labNode    = regexp.MustCompile(`^(node|host|cluster|c001n|pcmk|rhel|fc\d|18node|18builder|sles|hex-|virt-|test|router|remote)`)
	outOfScope = regexp.MustCompile(`(?i)<bundle|rsc_ticket|remote-node|type="remote"|ocfs2|gfs2|controld|o2cb|clvm|lvmlockd`)
)

// siteOf returns the node names of a CIB that comes from a real site and is in scope, or "".
func siteOf(text string) string {
	configuration, _, _ := strings.Cut(text, "<status")
	root, byID, err := parseConfiguration(text)
	if err != nil || outOfScope.MatchString(configuration) {
		return ""
	}
	var nodes []string
	for _, n := range root.below("nodes", "node") {
		nodes = append(nodes, n.peek("uname"))
	}
	slices.Sort(nodes)
	for _, e := range byID {
		agent := oneOf(e.name, "primitive", "template") && e.peek("type") != "" && e.peek("class") != "stonith"
		if agent && !toyAgent.MatchString(e.peek("type")) && !slices.ContainsFunc(nodes, labNode.MatchString) {
			return strings.Join(nodes, " ")
		}
	}
	return ""
}

// BenchmarkRealSites measures how many real configurations keep all resources and constraints.
// docs/performance.md has the method and the result.
func BenchmarkRealSites(b *testing.B) {
	files, _ := filepath.Glob(filepath.Join(os.Getenv("PACEMAKER_CIBS"), "*.xml"))
	if os.Getenv("PACEMAKER_CIBS") == "" || files == nil {
		b.Skip("set PACEMAKER_CIBS to the directory cts/scheduler/xml of Pacemaker's source")
	}
	var byFile []Kind
	bySite := map[string]Kind{}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			b.Fatal(err)
		}
		site := siteOf(string(data))
		if site == "" {
			continue
		}
		_, notes, err := Convert(data)
		if err != nil {
			b.Fatalf("%s: %v", file, err)
		}
		worst := Note{Kind: NoEffect}
		if at := slices.IndexFunc(notes, func(n Note) bool { return n.Kind <= Changed || n.Kind == Detail }); at >= 0 {
			worst = notes[at]
		}
		if other, seen := bySite[site]; !seen || worst.Kind < other {
			bySite[site] = worst.Kind
		}
		byFile = append(byFile, worst.Kind)
		fmt.Printf("%s\t%d\t%s\n", filepath.Base(file), worst.Kind, worst.Text)
	}
	for name, above := range map[string]Kind{"": -1, "-complete": LeftOut, "-same-meaning": Changed, "-same-details": Detail} {
		var fileCount, siteCount float64
		for _, kind := range byFile {
			if kind > above {
				fileCount++
			}
		}
		for _, kind := range bySite {
			if kind > above {
				siteCount++
			}
		}
		b.ReportMetric(fileCount, "files"+name)
		b.ReportMetric(siteCount, "sites"+name)
	}
}
