package refusal

// Report is the output of clusd windows-report.
type Report struct {
	Version    string    `json:"version"`
	Management bool      `json:"management"`
	Version2   bool      `json:"version2"`
	Refused    []Request `json:"refused"`
}

// Request is a line of a Report.
type Request struct {
	Entry
	Interface string `json:"name,omitempty"` // of a well-known interface
}

// Requests returns the entries as the lines of a Report. The result is not nil.
func (l *Log) Requests() []Request {
	list := []Request{}
	for _, e := range l.Entries() {
		list = append(list, Request{e, e.Name()})
	}
	return list
}
