package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/internal/frontend/httpapi/state"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

// otherPreconditions are the headers of RFC 9110, 13.1, that no route honours.
var otherPreconditions = []string{"If-None-Match", "If-Modified-Since", "If-Unmodified-Since", "If-Range"}

// ifMatch is the header If-Match (RFC 9110, 13.1.1).
type ifMatch struct {
	any    bool
	strong []string // with their quotes; a weak tag never matches
}

// parseIfMatch parses * or a list of entity tags. A list without a tag is invalid, because it is
// what a script sends whose variable is empty.
func parseIfMatch(header string) (m ifMatch, ok bool) {
	const space = " \t"
	if strings.Trim(header, space) == "*" {
		return ifMatch{any: true}, true
	}
	for {
		if header = strings.TrimLeft(header, space+","); header == "" {
			return m, ok
		}
		tag, weak := strings.CutPrefix(header, "W/")
		inside, opened := strings.CutPrefix(tag, `"`)
		opaque, rest, closed := strings.Cut(inside, `"`)
		header = strings.TrimLeft(rest, space)
		if !opened || !closed || header != "" && header[0] != ',' ||
			strings.ContainsFunc(opaque, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
			return ifMatch{}, false
		}
		if ok = true; !weak {
			m.strong = append(m.strong, tag[:len(opaque)+2])
		}
	}
}

// readPreconditions parses If-Match. It refuses a precondition that the route would ignore.
func (c *call) readPreconditions() error {
	for _, name := range otherPreconditions {
		if len(c.r.Header.Values(name)) > 0 {
			return invalid("the header %s is not supported: the only precondition is If-Match", name)
		}
	}
	lines := c.r.Header.Values("If-Match")
	if len(lines) == 0 {
		return nil
	}
	if !c.route.conditional {
		return invalid("%s cannot honour If-Match: send the request without it", c.route.pattern)
	}
	header := strings.Join(lines, ",")
	m, ok := parseIfMatch(header)
	if !ok {
		return invalid("If-Match takes * or the ETag of an earlier answer, with its quotes, not %.80q", header)
	}
	c.ifMatch = &m
	return nil
}

// tagFunc returns the entity tag of the settings that a request is about.
type tagFunc func(c *call, tx *registry.Tx) (string, error)

func objectTag(o admin.Named) tagFunc {
	return func(_ *call, tx *registry.Tx) (string, error) { return state.Tag(tx, cmp.Or(o.Key, registry.Root)) }
}

// tagged makes a route that is not about one object honour If-Match. A GET answers with the ETag.
func (r route) tagged(tag tagFunc) route {
	handle, isGet := r.handle, strings.HasPrefix(r.pattern, http.MethodGet)
	r.conditional = true
	r.handle = func(c *call) (any, error) {
		if err := c.requireTag(tag, fmt.Sprintf("%.256q", c.r.URL.Path)); err != nil {
			return nil, err
		}
		if isGet {
			return c.readWithTag(tag, handle)
		}
		return handle(c)
	}
	return r
}

// requireMatch applies If-Match to an object.
func (c *call) requireMatch(o admin.Named) error {
	if o.Class == 0 {
		return c.requireTag(objectTag(o), "the cluster")
	}
	return c.requireTag(objectTag(o), fmt.Sprintf("%s %q", classes[o.Class].Noun, o.Name))
}

// requireTag checks If-Match, now and in each transaction of the request. A request to the engine
// has only the first check, because the leader commits its effects later.
func (c *call) requireTag(current tagFunc, subject string) error {
	if c.ifMatch == nil || c.ifMatch.any {
		return nil
	}
	check := func(tx *registry.Tx) error {
		tag, err := current(c, tx)
		if errors.Is(err, registry.ErrKeyDeleted) || err == nil && !slices.Contains(c.ifMatch.strong, tag) {
			return newError(http.StatusPreconditionFailed, win32.ErrTransactionalConflict, "%s: If-Match does not have its current ETag", subject)
		}
		return err
	}
	c.OnlyIf(check)
	return c.View(check)
}

// withTag returns a handler that adds the object's ETag to the answer of read.
func withTag(read objectHandler) objectHandler {
	return func(c *call, o admin.Named) (any, error) {
		return c.readWithTag(objectTag(o), func(c *call) (any, error) { return read(c, o) })
	}
}

// readWithTag adds an ETag to the answer of read. It takes the tag first, so that a tag never covers
// a change that the client has not seen.
func (c *call) readWithTag(current tagFunc, read handler) (any, error) {
	var tag string
	err := c.View(func(tx *registry.Tx) (failed error) {
		tag, failed = current(c, tx)
		return failed
	})
	if err != nil && !errors.Is(err, registry.ErrKeyDeleted) { // read reports a deleted object
		return nil, err
	}
	body, err := read(c)
	if err == nil {
		c.w.Header().Set("ETag", tag)
	}
	return body, err
}
