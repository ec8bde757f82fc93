package shapes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
)

// Compare reads from a server, and compares the shapes of its answers with clusd's. If it ends
// early, it returns the error with the report so far, or with nil if it has read nothing. The error
// may have names of the site. The report has none.
func Compare(ctx context.Context, server Server) (*Report, error) {
	clusd, err := builtInShapes()
	if err != nil {
		return nil, err
	}
	return compareWith(ctx, server, clusd)
}

func compareWith(ctx context.Context, server Server, clusd []shape) (*Report, error) {
	s, err := read(ctx, server)
	if s == nil {
		return nil, err
	}
	r := &Report{version: s.version, calls: s.conn.calls, otherTypes: s.otherTypes, incomplete: err != nil}
	r.withheld = redact(s.shapes, clusd)
	r.compare(s.shapes, clusd)
	return r, err
}

// read connects and runs a survey. It returns nil if that has no shapes.
func read(ctx context.Context, server Server) (*survey, error) {
	c, err := dial(ctx, server)
	if err != nil {
		return nil, err
	}
	defer c.close()
	defer context.AfterFunc(ctx, c.close)()
	s := &survey{conn: c}
	if err = s.run(); err != nil {
		err = cmp.Or(context.Cause(ctx), err)
	}
	if len(s.shapes) == 0 {
		return nil, err
	}
	return s, err
}

func (r *Report) compare(server, clusd []shape) {
	for _, got := range server {
		want, known := find(clusd, got.subject, got.call)
		if !known {
			continue // it follows a call that clusd refuses, which is a difference
		}
		r.compared++
		got.properties = slices.DeleteFunc(got.properties, func(p property) bool {
			optional := index(want.properties, p.name) < 0 && listedOnceSet(clusd, got, p)
			if optional {
				r.add(got.subject, got.call, fmt.Sprintf("the server has %s, which clusd lists only once it is set", p))
			}
			return optional
		})
		found := differences(got, want)
		if len(found) > 0 {
			r.differing++
		}
		for _, text := range found {
			r.add(got.subject, got.call, text)
		}
	}
	for _, s := range clusd {
		if !hasSubject(server, s.subject) && !slices.Contains(r.notRead, s.subject) {
			r.notRead = append(r.notRead, s.subject)
		}
	}
}

// listedOnceSet reports whether clusd declares a private property of the server's shape s, but
// leaves it out of the values of a new object. Whether clusd lists it then depends on the site.
func listedOnceSet(clusd []shape, s shape, p property) bool {
	lists := func(call string) bool {
		known, _ := find(clusd, s.subject, call)
		return slices.Contains(known.properties, p)
	}
	hasDefault := lists(privateValues) || lists(privateReadOnlyValues)
	return s.private && lists(privateFormats) && !hasDefault
}

func hasSubject(all []shape, subject string) bool {
	return slices.ContainsFunc(all, func(s shape) bool { return s.subject == subject })
}

// differences returns a sentence for each difference between the server's shape and clusd's.
func differences(server, clusd shape) (found []string) {
	contrast := func(what, got, want string) string {
		return fmt.Sprintf("%s is %s; clusd's is %s", what, cmp.Or(got, "ordinary"), cmp.Or(want, "ordinary"))
	}
	switch {
	case server.result != clusd.result && server.result == success:
		return []string{contrast("the result", server.describe(), clusd.result)}
	case server.result != clusd.result:
		return []string{contrast("the result", server.result, clusd.result)}
	case server.form != clusd.form:
		return []string{contrast("the output", server.form, clusd.form)}
	}
	if bothDiffer(server.empty, clusd.empty) {
		found = append(found, contrast("the empty list", server.empty, clusd.empty))
	}
	if bothDiffer(server.tail, clusd.tail) {
		found = append(found, contrast("the rest after the data", server.tail, clusd.tail))
	}
	for i, p := range server.properties {
		switch at := index(clusd.properties, p.name); {
		case at < 0 && i == 0:
			found = append(found, fmt.Sprintf("only the server has %s, as the first", p))
		case at < 0:
			found = append(found, fmt.Sprintf("only the server has %s, after %s", p, server.properties[i-1].name))
		case p.format != clusd.properties[at].format:
			found = append(found, contrast("the type of "+p.name, p.format, clusd.properties[at].format))
		}
	}
	for _, p := range clusd.properties {
		if index(server.properties, p.name) < 0 {
			found = append(found, fmt.Sprintf("only clusd has %s", p))
		}
	}
	if got, want := shared(server, clusd), shared(clusd, server); got != want {
		found = append(found, contrast("the order", got, want))
	}
	return found
}

func bothDiffer(a, b string) bool { return a != "" && b != "" && a != b }

func index(list []property, name string) int {
	return slices.IndexFunc(list, func(p property) bool { return p.name == name })
}

// shared lists the names of the properties of s that the other shape has too.
func shared(s, other shape) string {
	var both []string
	for _, p := range s.properties {
		if index(other.properties, p.name) >= 0 {
			both = append(both, p.name)
		}
	}
	return strings.Join(both, ", ")
}

// describe returns the result, the form and the properties of a shape.
func (s shape) describe() string {
	text := s.result
	if s.form != "" {
		text += " with " + s.form
	}
	separator := ": "
	for _, p := range s.properties {
		text, separator = text+separator+p.String(), ", "
	}
	return text
}
