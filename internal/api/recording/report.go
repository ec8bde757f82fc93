package recording

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"clusd/internal/api/report"
	"clusd/internal/text/usertext"
)

// Format is the version of the file that Report.Write writes.
const Format = 1

// Report is the file of clusctl windows report.
type Report struct {
	Format    int            `json:"format"`
	Reveals   []string       `json:"reveals"`
	Omits     []string       `json:"omits"`
	Created   time.Time      `json:"created"`
	Cluster   string         `json:"cluster"`
	Problems  []string       `json:"problems,omitempty"` // one for each part that is missing
	Readiness *report.Report `json:"readiness,omitempty"`
	Recording Setting        `json:"recording,omitzero"`
	Nodes     []NodeReport   `json:"nodes"`
	Calls     []Call         `json:"calls,omitempty"` // of all nodes, by the time at which they began
}

// NodeReport is what a Report has of one node, besides its calls.
type NodeReport struct {
	NodeStatus
	WindowsReport json.RawMessage `json:"windows_report,omitempty"`
}

// NewReport returns a report that has only its statement of what it reveals.
func NewReport(cluster string, now time.Time) *Report {
	return &Report{
		Format: Format, Cluster: cluster, Created: now.UTC().Truncate(time.Second), Nodes: []NodeReport{},
		Reveals: []string{
			"names and IDs of the cluster, its domain, nodes, groups, resources, networks, shares and services",
			"addresses, paths, serial numbers of disks, and versions of programs",
			"names and SIDs of accounts, access lists, and which account made which call when",
			"names of all properties and registry keys that clients used, and values that are numbers",
			"the size of each value, also of one that is withheld",
		},
		Omits: []string{
			"passwords, keys, tickets and secrets",
			"every other text or binary value that is not known to be harmless, such as command lines and descriptions",
		},
	}
}

// Write writes the report as one JSON object. Each call has one line, for grep.
func (r *Report) Write(out io.Writer) error {
	head := *r
	head.Calls = nil
	text, err := json.MarshalIndent(&head, "", "  ")
	if err != nil {
		return fmt.Errorf("encode the report: %w", err)
	}
	w := bufio.NewWriter(out) // Flush returns its first error
	fmt.Fprintf(w, "%s,\n  \"calls\": [", bytes.TrimSuffix(text, []byte("\n}")))
	separator := "\n"
	for i := range r.Calls {
		if text, err = Marshal(&r.Calls[i]); err != nil {
			return fmt.Errorf("encode call %d: %w", i+1, err)
		}
		fmt.Fprintf(w, "%s%s", separator, text)
		separator = ",\n"
	}
	fmt.Fprint(w, "\n]}\n")
	return w.Flush()
}

// ParseReport reads a file that Report.Write has written, also after an editor has saved it.
func ParseReport(data []byte) (*Report, error) {
	text, err := usertext.ToUTF8(data)
	r := new(Report)
	if err == nil {
		err = json.Unmarshal([]byte(text), r)
	}
	if err != nil {
		return nil, fmt.Errorf("not a file of clusctl windows report: %w", err)
	}
	if r.Format != Format {
		return nil, fmt.Errorf("the report has format %d, and this program reads format %d", r.Format, Format)
	}
	return r, nil
}

// Marshal returns v as one line of JSON without its newline. It leaves the characters of XML
// readable.
func Marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}
