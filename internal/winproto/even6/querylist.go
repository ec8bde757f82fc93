package even6

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxSelectors limits the elements Select and Suppress of a query.
const maxSelectors = 256

// filter is a compiled query: one XPath filter, or a QueryList ([MS-EVEN6] 2.2.16).
type filter struct {
	paths      []string // the channels that it names, in order
	subqueries []subquery
	structured bool         // it is a QueryList
	incomplete map[int]bool // indexes of the paths for which an invalid selector was left out
}

type subquery struct {
	id               uint32
	selects, removes []selector
}

type selector struct {
	path string
	test condition
}

// compile parses a query. channel is the default for selectors without a path. If only the XPath of
// some selectors is invalid, and a Select is left, it returns both the first error and the rest.
func compile(channel, text string, now time.Time) (*filter, error) {
	if len(text) > maxQueryBytes {
		return nil, fmt.Errorf("a query of more than %d bytes", maxQueryBytes)
	}
	text = strings.TrimSpace(strings.TrimPrefix(text, "\ufeff"))
	c := &compiler{parser: parser{now: now}, incomplete: map[int]bool{}}
	c.structured = strings.HasPrefix(text, "<")
	list := queryListXML{Queries: []queryXML{{Select: []selectorXML{{XPath: text}}}}}
	if c.structured {
		list = queryListXML{}
		if err := unmarshalXML(text, &list); err != nil || len(list.Other) > 0 {
			return nil, errors.New("XML that is no QueryList")
		}
	}
	for _, q := range list.Queries {
		q.Path = cmp.Or(q.Path, channel)
		if err := c.add(&q); err != nil {
			return nil, err
		}
	}
	if len(c.paths) == 0 {
		return nil, errors.New("a QueryList without Select")
	}
	if c.invalid != nil && !slices.ContainsFunc(c.subqueries, func(s subquery) bool { return s.selects != nil }) {
		return nil, c.invalid
	}
	return &c.filter, c.invalid
}

type queryListXML struct {
	XMLName xml.Name   `xml:"QueryList"`
	Queries []queryXML `xml:"Query"`
	Other   []struct{} `xml:",any"`
}

type queryXML struct {
	ID       string        `xml:"Id,attr"`
	Path     string        `xml:"Path,attr"`
	Target   string        `xml:"Target,attr"`
	Select   []selectorXML `xml:"Select"`
	Suppress []selectorXML `xml:"Suppress"`
	Other    []struct{}    `xml:",any"`
}

type selectorXML struct {
	Path  string     `xml:"Path,attr"`
	XPath string     `xml:",chardata"`
	Other []struct{} `xml:",any"`
}

// unmarshalXML decodes a document. It ignores the declared encoding, because RPC has decoded the
// text already.
func unmarshalXML(text string, into any) error {
	d := xml.NewDecoder(strings.NewReader(text))
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	if err := d.Decode(into); err != nil {
		return err
	}
	if err := d.Decode(new(struct{})); !errors.Is(err, io.EOF) {
		return errors.New("more XML after the document")
	}
	return nil
}

// compiler builds a filter.
type compiler struct {
	filter
	parser    parser
	selectors int
	invalid   error // of the first selector that was left out
}

func (c *compiler) add(q *queryXML) error {
	if len(q.Other) > 0 {
		return errors.New("a Query with other elements than Select and Suppress")
	}
	if q.Target != "" && q.Target != "Host" && q.Target != "Both" {
		return errors.New("a Query with another Target than the host")
	}
	id, err := strconv.ParseInt(cmp.Or(q.ID, "-1"), 10, 64)
	if err != nil || id < math.MinInt32 || id > math.MaxUint32 {
		return errors.New("a Query whose Id is no 32-bit number")
	}
	s := subquery{id: uint32(id)}
	if s.selects, err = c.compileSelectors(q.Select, q.Path); err != nil {
		return err
	}
	if s.removes, err = c.compileSelectors(q.Suppress, q.Path); err != nil {
		return err
	}
	c.subqueries = append(c.subqueries, s)
	return nil
}

func (c *compiler) compileSelectors(elements []selectorXML, channel string) (list []selector, err error) {
	for _, e := range elements {
		s := selector{path: cmp.Or(e.Path, channel)}
		c.selectors++
		switch {
		case c.selectors > maxSelectors:
			return nil, fmt.Errorf("more than %d Select and Suppress elements", maxSelectors)
		case len(e.Other) > 0:
			return nil, errors.New("an element inside Select or Suppress")
		case s.path == "":
			return nil, errors.New("a filter without a channel")
		}
		if c.pathIndex(s.path) < 0 {
			c.paths = append(c.paths, s.path)
		}
		xpath := cmp.Or(strings.TrimSpace(e.XPath), "*")
		if s.test, err = c.parser.filter(xpath); err != nil {
			// XPath has no escapes, but the report would take a backslash for one and keep a value.
			c.invalid = cmp.Or(c.invalid, fmt.Errorf("%w in %s", err, strings.ReplaceAll(xpath, `\`, "/")))
			c.incomplete[c.pathIndex(s.path)] = true
			continue
		}
		list = append(list, s)
	}
	return list, nil
}

// pathIndex returns the position of a channel in the query, or -1.
func (f *filter) pathIndex(channel string) int {
	return slices.IndexFunc(f.paths, func(p string) bool { return strings.EqualFold(p, channel) })
}

// matches returns the IDs of the subqueries that select an event, each once.
func (f *filter) matches(p *Provider, e *Event) (ids []uint32) {
	if f.pathIndex(e.Channel.Name) < 0 {
		return nil
	}
	root := &node{children: []node{p.element(e)}}
	holds := func(s selector) bool { return strings.EqualFold(s.path, e.Channel.Name) && s.test(focus{root, 1}) }
	for _, q := range f.subqueries {
		if !slices.Contains(ids, q.id) && slices.ContainsFunc(q.selects, holds) && !slices.ContainsFunc(q.removes, holds) {
			ids = append(ids, q.id)
		}
	}
	return ids
}
