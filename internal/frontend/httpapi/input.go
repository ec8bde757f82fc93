package httpapi

import (
	"encoding/json"
	"errors"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/text/usertext"
	"clusd/opnums/win32"
)

// Limits of a request body, in bytes.
const (
	maxBody      = 1 << 20
	maxSmallBody = 4 << 10 // of a login, and of a route that takes no body
)

// checkInput refuses every part of a request that the route would ignore.
func (c *call) checkInput() error {
	if err := checkQuery(c.r.URL.RawQuery, c.route); err != nil {
		return err
	}
	if err := c.readPreconditions(); err != nil || c.route.body {
		return err
	}
	return c.decodeAtMost(&struct{}{}, maxSmallBody) // some clients cannot send a POST without {}
}

// checkQuery checks that each parameter is one of the route's, and has exactly one value.
func checkQuery(raw string, r *route) error {
	query, err := url.ParseQuery(raw)
	if err != nil {
		return invalid("invalid query: %.200s", err.Error())
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		switch values := query[name]; {
		case len(r.query) == 0:
			return invalid("unknown query parameter %.40q: %s takes none", name, r.pattern)
		case !slices.Contains(r.query, name):
			return invalid("unknown query parameter %.40q: %s takes only %s", name, r.pattern, strings.Join(r.query, ", "))
		case len(values) > 1:
			return invalid("the query parameter %s is given %d times: give it once", name, len(values))
		case values[0] == "":
			return invalid("the query parameter %s is empty: give it a value, or leave it out", name)
		}
	}
	return nil
}

// decode reads the body into v. An empty body leaves v unchanged.
func (c *call) decode(v any) error { return c.decodeAtMost(v, maxBody) }

func (c *call) decodeAtMost(v any, limit int64) error {
	data, err := io.ReadAll(http.MaxBytesReader(c.w, c.r.Body, limit))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return newError(http.StatusRequestEntityTooLarge, win32.ErrInvalidParameter, "the body has more than %d bytes", limit)
	}
	if err != nil {
		return invalid("read the body: %v", err)
	}
	if len(data) == 0 {
		return nil
	}
	if kind, _, _ := mime.ParseMediaType(c.r.Header.Get("Content-Type")); kind != "application/json" {
		return newError(http.StatusUnsupportedMediaType, win32.ErrInvalidParameter, "send the body with Content-Type: application/json")
	}
	return decodeJSON(data, v)
}

// decodeJSON decodes one JSON value as an editor may have saved it. It refuses unknown fields.
func decodeJSON(data []byte, v any) error {
	text, err := usertext.ToUTF8(data)
	if err != nil {
		return invalid("the body is not text: %v", err)
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	d.UseNumber()
	err = d.Decode(v)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return invalid("invalid body: unexpected %.40s for %.100q", wrong.Value, wrong.Field)
	}
	if err != nil {
		return invalid("invalid body: %.200s", strings.TrimPrefix(err.Error(), "json: "))
	}
	if _, err = d.Token(); !errors.Is(err, io.EOF) {
		return invalid("invalid body: more data follows the JSON value")
	}
	return nil
}

// number returns a parameter of the query, or absent.
func (c *call) number(name string, absent, least, most int) (int, error) {
	text := c.r.URL.Query().Get(name)
	if text == "" {
		return absent, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < least || n > most {
		return 0, invalid("%s takes a number from %d to %d, not %.40q", name, least, most, text)
	}
	return n, nil
}

// flag returns a parameter of the query, or false.
func (c *call) flag(name string) (bool, error) {
	query := c.r.URL.Query()
	on, err := strconv.ParseBool(query.Get(name))
	if err != nil && query.Has(name) {
		return false, invalid("%s takes true or false, not %.40q", name, query.Get(name))
	}
	return on, nil
}
