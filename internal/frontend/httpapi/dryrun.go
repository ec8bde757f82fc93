package httpapi

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"clusd/internal/api/forecast"
	"clusd/opnums/admin"
)

// dryRun runs a handler on a copy of the cluster, and returns its effects instead of its answer.
func (c *call) dryRun(handle handler) (*forecast.Forecast, error) {
	defer func(w http.ResponseWriter) { c.w = w }(c.w)
	c.w = discardedResponse{}
	return c.DryRun(func() error {
		_, err := handle(c)
		return err
	})
}

// discardedResponse takes the headers that describe the objects of a dry run.
type discardedResponse struct{}

func (discardedResponse) Header() http.Header         { return http.Header{} }
func (discardedResponse) Write(b []byte) (int, error) { return len(b), nil }
func (discardedResponse) WriteHeader(int)             {}

// predictable reports whether whatIfRequest takes a route. The others have effects outside of the
// database, or have a dry run with a forecast of their own.
func (r *route) predictable() bool {
	return r.need == admin.LevelAll && !strings.HasPrefix(r.pattern, http.MethodGet) && (r.conditional || slices.Contains(r.query, "dryRun"))
}

// routeMatch receives the route that a request matches, and the request with the values of its path.
type routeMatch struct {
	discardedResponse
	route   *route
	request *http.Request
}

// predictableMux returns a mux that fills in the routeMatch that it gets as its ResponseWriter.
func predictableMux(routes []route) *http.ServeMux {
	mux := http.NewServeMux()
	for _, rt := range routes {
		if rt.predictable() {
			mux.HandleFunc(rt.pattern, func(w http.ResponseWriter, r *http.Request) { *w.(*routeMatch) = routeMatch{route: &rt, request: r} })
		}
	}
	return mux
}

// whatIfRequest predicts the effects of another request.
func whatIfRequest(c *call) (any, error) {
	var in struct {
		Method, Path string
		Body         json.RawMessage
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(c.ctx, strings.ToUpper(in.Method), strings.TrimPrefix(in.Path, prefix), bytes.NewReader(in.Body))
	if err != nil {
		return nil, invalid("method and path do not form a request: %.200s", err.Error())
	}
	r.Header.Set("Content-Type", "application/json")
	var match routeMatch
	c.s.predictable.ServeHTTP(&match, r)
	if match.route == nil {
		return nil, invalid("%.20q with %.200q is no change that has a forecast: name one that takes If-Match or dryRun", in.Method, in.Path)
	}
	if query := r.URL.Query(); query.Has("dryRun") || query.Has("wait") {
		return nil, invalid("the path of a forecast takes neither dryRun nor wait")
	}
	defer func(rt *route, outer *http.Request) { c.route, c.r = rt, outer }(c.route, c.r)
	c.route, c.r = match.route, match.request
	if err = c.checkInput(); err != nil {
		return nil, err
	}
	return c.forecastOrRefusal(c.dryRun(c.route.handle))
}

// forecastOrRefusal answers with the result of a dry run. A conflict with the state of the cluster is
// a part of the forecast, and no error of the question.
func (c *call) forecastOrRefusal(f *forecast.Forecast, err error) (*forecastBody, error) {
	if err == nil {
		return newForecast(f), nil
	}
	if e := c.translate(err); e.status == http.StatusConflict {
		return &forecastBody{forecast.New(), e}, nil
	}
	return nil, err
}
