package suite

import (
	"encoding/xml"
	"fmt"
	"html/template"
	"io"
	"strings"
	"time"
)

// WriteText writes the failures and a summary as plain text.
func (r *Report) WriteText(w io.Writer) error {
	var b strings.Builder
	for _, x := range r.Failed() {
		fmt.Fprintf(&b, "FAIL %s  (%s, [MS-CMRP] %s)\n", x.Case.ID(), x.Dialect, x.Case.Spec)
		for _, f := range x.Faults {
			fmt.Fprintf(&b, "     %s\n", f)
		}
	}
	for _, d := range r.known() {
		fmt.Fprintf(&b, "known to differ: %s\n", d)
	}
	for _, l := range r.lacks() {
		fmt.Fprintf(&b, "left out, requires %s\n", l)
	}
	fmt.Fprintf(&b, "%s, in %.1f s\n", r.summary(), r.Took.Seconds())
	_, err := io.WriteString(w, b.String())
	return err
}

// WriteJUnit writes all results as JUnit XML, for CI systems.
func (r *Report) WriteJUnit(w io.Writer) error {
	type message struct {
		Message string `xml:"message,attr"`
		Text    string `xml:",chardata"`
	}
	type testCase struct {
		Class   string   `xml:"classname,attr"`
		Name    string   `xml:"name,attr"`
		Time    string   `xml:"time,attr"`
		Failure *message `xml:"failure"`
		Skipped *message `xml:"skipped"`
	}
	type testSuite struct {
		XMLName  xml.Name   `xml:"testsuite"`
		Name     string     `xml:"name,attr"`
		Tests    int        `xml:"tests,attr"`
		Failures int        `xml:"failures,attr"`
		Skipped  int        `xml:"skipped,attr"`
		Time     string     `xml:"time,attr"`
		Stamp    string     `xml:"timestamp,attr"`
		Cases    []testCase `xml:"testcase"`
	}
	seconds := func(d time.Duration) string { return fmt.Sprintf("%.3f", d.Seconds()) }
	doc := testSuite{
		Name: "MS-CMRP " + r.Info.Cluster, Tests: len(r.Results) + len(r.LeftOut), Failures: len(r.Failed()), Skipped: len(r.LeftOut),
		Time: seconds(r.Took), Stamp: r.Began.UTC().Format("2006-01-02T15:04:05"),
	}
	for _, x := range r.Results {
		c := testCase{Class: string(x.Case.Kind) + "." + x.Case.About, Name: x.Case.Name + " (" + x.Dialect.String() + ")", Time: seconds(x.Took)}
		if len(x.Faults) > 0 {
			c.Failure = &message{x.Faults[0], strings.Join(x.Faults, "\n") + "\n[MS-CMRP] " + x.Case.Spec}
		}
		doc.Cases = append(doc.Cases, c)
	}
	for _, x := range r.LeftOut {
		c := testCase{Class: string(x.Case.Kind) + "." + x.Case.About, Name: x.Case.Name, Time: "0", Skipped: &message{Message: "requires " + x.Lacks}}
		doc.Cases = append(doc.Cases, c)
	}
	if _, err := io.WriteString(w, xml.Header); err != nil {
		return err
	}
	e := xml.NewEncoder(w)
	e.Indent("", " ")
	return e.Encode(doc)
}

// WriteMarkdown writes the tables of docs/reference/conformance.md. The output is the same on every run.
func (r *Report) WriteMarkdown(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s.\n", r.summary())
	kind := Kind("")
	for _, x := range r.rows() {
		if x.Kind != kind {
			kind = x.Kind
			if kind == Method {
				b.WriteString("\n## Methods\n\n| opnum | method | versions | cases | passed |\n| ---: | --- | --- | ---: | ---: |\n")
			} else {
				fmt.Fprintf(&b, "\n## %s\n\n| %s | cases | passed |\n| --- | ---: | ---: |\n", plural(kind), kind)
			}
		}
		if kind == Method {
			fmt.Fprintf(&b, "| %s | %s | %s | %d | %d |\n", x.Opnum, x.About, x.Versions, x.Cases, x.Passed)
		} else {
			fmt.Fprintf(&b, "| %s | %d | %d |\n", x.About, x.Cases, x.Passed)
		}
	}
	for _, part := range []struct {
		title string
		lines []string
	}{{"Deviations", r.known()}, {"Missing prerequisites", r.lacks()}} {
		if len(part.lines) > 0 {
			fmt.Fprintf(&b, "\n## %s\n\n- %s\n", part.title, strings.Join(part.lines, "\n- "))
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func plural(k Kind) string {
	s := strings.ToUpper(string(k[:1])) + string(k[1:])
	if stem, ok := strings.CutSuffix(s, "y"); ok {
		return stem + "ies"
	}
	return s + "s"
}

// WriteHTML writes a self-contained HTML page.
func (r *Report) WriteHTML(w io.Writer) error {
	return page.Execute(w, map[string]any{
		"Info": r.Info, "Began": r.Began.UTC().Format(time.DateTime), "Summary": r.summary(), "Failed": r.Failed(), "Rows": r.rows(),
		"Deviations": r.known(), "Lacks": r.lacks(),
	})
}

var page = template.Must(template.New("report").Parse(`<!doctype html>
<html lang="en"><meta charset="utf-8"><title>MS-CMRP: {{.Info.Cluster}}</title>
<style>
body { font: 15px/1.4 system-ui, sans-serif; margin: 2em auto; max-width: 60em; padding: 0 1em }
table { border-collapse: collapse } td, th { border-bottom: 1px solid #8884; padding: .2em .8em .2em 0; text-align: left }
.bad { color: #c22; font-weight: 600 }
</style>
<h1>MS-CMRP: {{.Info.Cluster}}</h1>
<p>{{.Info.Version}}, tested on {{.Info.Node}}, {{.Began}} UTC. <b>{{.Summary}}.</b></p>
{{with .Failed}}<h2>Failed</h2><table><tr><th>case<th>dialect<th>section<th>what is wrong</tr>
{{range .}}<tr><td>{{.Case.ID}}<td>{{.Dialect}}<td>{{.Case.Spec}}<td>{{range .Faults}}{{.}}<br>{{end}}</tr>
{{end}}</table>{{end}}
<h2>All</h2><table><tr><th>kind<th>opnum<th>about<th>versions<th>cases<th>passed</tr>
{{range .Rows}}<tr{{if ne .Cases .Passed}} class="bad"{{end}}><td>{{.Kind}}<td>{{.Opnum}}<td>{{.About}}<td>{{.Versions}}<td>{{.Cases}}<td>{{.Passed}}</tr>
{{end}}</table>
{{with .Deviations}}<h2>Deviations</h2><ul>{{range .}}<li>{{.}}{{end}}</ul>{{end}}
{{with .Lacks}}<h2>Missing prerequisites</h2><ul>{{range .}}<li>{{.}}{{end}}</ul>{{end}}
</html>
`))
