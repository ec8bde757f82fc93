package report

import (
	"strings"
	"testing"
)

// Names and messages come from users and from other nodes.
func TestHTMLKeepsTextAsText(t *testing.T) {
	const markup = `"><img src=x>`
	r := &Report{Cluster: markup, Node: markup, Status: markup, Checks: []Check{{
		ID: markup, Title: markup, Status: Error, Summary: markup,
		Findings: []Finding{{Status: markup, Message: markup, Advice: "Install <it>."}},
	}}}
	var b strings.Builder
	if err := r.WriteHTML(&b); err != nil {
		t.Fatal(err)
	}
	for _, unwanted := range []string{"<img", "<it>", "<script", "<link", "http:", "https:"} {
		if strings.Contains(b.String(), unwanted) {
			t.Errorf("the page contains %q", unwanted)
		}
	}
	for _, want := range []string{"Install &lt;it&gt;.", "1 failed, 0 with warnings"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}
