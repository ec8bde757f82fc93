package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"clusd/clusdb/schema"
	"clusd/internal/api/output"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

// outputPage is the schema Output.
type outputPage struct {
	Node    string        `json:"node"`
	Lines   []output.Line `json:"lines"`
	Next    string        `json:"next"`
	More    bool          `json:"more"`
	Problem string        `json:"problem,omitempty"`
}

const cursorFormat = "%d.%d"

func getOutput(c *call, resource admin.Named) (any, error) {
	tail, err := c.number("tail", 200, 0, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	q := output.Query{Tail: &tail}
	if from := c.r.URL.Query().Get("from"); from != "" {
		q.Tail = nil
		if q.From, err = parseOutputCursor(from); err != nil {
			return nil, err
		}
	}
	now, err := c.ResourceState(resource.Object)
	if err != nil {
		return nil, err
	}
	node, err := c.find(schema.ClassNode, cmp.Or(c.r.URL.Query().Get("node"), now.Node))
	if err != nil {
		return nil, err
	}
	page, err := c.ReadOutput(resource.Object, node.Object, q)
	return outputPage{
		Node: node.Name, Lines: append([]output.Line{}, page.Lines...), More: page.More, Problem: page.Problem,
		Next: fmt.Sprintf(cursorFormat, page.Next.Segment, page.Next.Offset),
	}, err
}

// mergedOutput is the schema MergedOutput.
type mergedOutput struct {
	Lines    []mergedLine      `json:"lines"`
	Next     string            `json:"next"`
	More     bool              `json:"more"`
	Problems map[string]string `json:"problems,omitempty"`
}

type mergedLine struct {
	Node string `json:"node"`
	output.Line
}

// outputCursors holds a position for each node, by its ID.
type outputCursors map[string]output.Cursor

// String returns a list such as 1:2.40,2:1.0.
func (all outputCursors) String() string {
	var parts []string
	for _, id := range slices.Sorted(maps.Keys(all)) {
		parts = append(parts, fmt.Sprintf("%s:"+cursorFormat, id, all[id].Segment, all[id].Offset))
	}
	return strings.Join(parts, ",")
}

func parseOutputCursors(text string) (outputCursors, error) {
	all := outputCursors{}
	if text == "" {
		return all, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		id, position, _ := strings.Cut(part, ":")
		var err error
		if all[id], err = parseOutputCursor(position); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func parseOutputCursor(text string) (at output.Cursor, err error) {
	if _, err = fmt.Sscanf(text, cursorFormat+"\n", &at.Segment, &at.Offset); err != nil {
		return at, invalid("from takes the field next of an earlier page, not %.40q", text)
	}
	return at, nil
}

// getMergedOutput reads one page from each node.
func getMergedOutput(c *call, resource admin.Named) (any, error) {
	tail, err := c.number("tail", 200, 0, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	cursors, err := parseOutputCursors(c.r.URL.Query().Get("from"))
	if err != nil {
		return nil, err
	}
	all, err := c.List(schema.ClassNode)
	if err != nil {
		return nil, err
	}
	merged := mergedOutput{Lines: []mergedLine{}, Problems: map[string]string{}}
	for _, node := range all {
		q := output.Query{Tail: &tail}
		if from, ok := cursors[node.ID]; ok {
			q = output.Query{From: from}
		}
		page, failed := c.ReadOutput(resource.Object, node.Object, q)
		if errors.Is(failed, win32.ErrHostNodeNotAvailable) || errors.Is(failed, win32.ErrClusterIncompatibleVersions) {
			page = output.Page{Next: q.From, Problem: refusal(failed).Message}
		} else if failed != nil {
			return nil, failed
		}
		if page.Problem == "" || page.Next != q.From { // otherwise a failed read would cancel tail
			cursors[node.ID] = page.Next
		}
		merged.add(node.Name, &page)
	}
	slices.SortStableFunc(merged.Lines, func(a, b mergedLine) int { return a.Time.Compare(b.Time) })
	merged.Next = cursors.String()
	return merged, nil
}

func (m *mergedOutput) add(node string, page *output.Page) {
	for _, l := range page.Lines {
		m.Lines = append(m.Lines, mergedLine{node, l})
	}
	if m.More = m.More || page.More; page.Problem != "" {
		m.Problems[node] = page.Problem
	}
}
