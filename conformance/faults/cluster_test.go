//go:build system || long

package faults

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/opnums/win32"
)

// The shape of most tests' clusters.
const (
	clusterSize   = 3
	interconnects = 2
)

// cluster adds the checks and faults of this package to a running cluster.
type cluster struct{ *nodes.Cluster }

func start(tb testing.TB, o nodes.FaultOptions) *cluster {
	tb.Helper()
	return &cluster{nodes.StartForFaults(tb, o)}
}

// each calls a method of all nodes concurrently.
func (c *cluster) each(method func(*nodes.Node) error) error { return nodes.Each(c.Nodes, method) }

// walk lists a key and its descendants in the node's enumeration order: each key with its
// modification time, and each value with its type and data.
func walk(s *rawrpc.Session, path string) ([]string, error) {
	h, err := s.OpenKey(path)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	var lines []string
	for i := uint32(0); ; i++ {
		name, typ, data, err := s.EnumValue(h, i)
		if errors.Is(err, win32.ErrNoMoreItems) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("value %d of %s: %w", i, path, err)
		}
		lines = append(lines, fmt.Sprintf("%s: %s (%d) = %x", path, name, typ, data))
	}
	for i := uint32(0); ; i++ {
		name, changed, err := s.EnumKey(h, i)
		if errors.Is(err, win32.ErrNoMoreItems) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("sub-key %d of %s: %w", i, path, err)
		}
		sub := strings.TrimPrefix(path+`\`+name, `\`)
		lines = append(lines, fmt.Sprintf("%s, changed %x", sub, changed))
		below, err := walk(s, sub)
		if err != nil {
			return nil, err
		}
		lines = append(lines, below...)
	}
	return lines, s.CloseKey(h)
}

// valueNames lists the names of a key's values.
func valueNames(s *rawrpc.Session, path string) ([]string, error) {
	h, err := s.OpenKey(path)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	var names []string
	for {
		name, _, _, err := s.EnumValue(h, uint32(len(names)))
		if errors.Is(err, win32.ErrNoMoreItems) {
			return names, s.CloseKey(h)
		}
		if err != nil {
			return nil, fmt.Errorf("value %d of %s: %w", len(names), path, err)
		}
		names = append(names, name)
	}
}

// sameTrees waits until all nodes have the same registry tree, and returns it. It has to wait
// because a write whose client gave up may still be applied.
func (c *cluster) sameTrees(tb testing.TB) []string {
	tb.Helper()
	var first []string
	err := nodes.Poll(tb.Context(), nodes.Patience, func() error {
		for i, n := range c.Nodes {
			var tree []string
			n.Must(tb, func(s *rawrpc.Session) (err error) {
				tree, err = walk(s, "")
				return err
			})
			if i == 0 {
				first = tree
			} else if d := difference(first, tree); d != "" {
				return fmt.Errorf("the trees of %s and %s differ: %s", c.Nodes[0].Name, n.Name, d)
			}
		}
		return nil
	})
	if err != nil {
		tb.Fatal(err)
	}
	return first
}

// difference describes the first difference between two lists, or returns "".
func difference(a, b []string) string {
	for i := range max(len(a), len(b)) {
		switch {
		case i >= len(a):
			return "only the second has " + b[i]
		case i >= len(b):
			return "only the first has " + a[i]
		case a[i] != b[i]:
			return fmt.Sprintf("%s and %s", a[i], b[i])
		}
	}
	return ""
}
