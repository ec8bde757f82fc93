package httpapi

import (
	"strings"
	"testing"
)

func TestAddresses(t *testing.T) {
	t.Parallel()
	u := newFixture(t).browser("admin")
	u.want(201, "POST /groups", `{"name":"Web","resources":[{"name":"unset","type":"IP Address"},
		{"name":"v4","type":"IP Address","private":{"Address":"192.0.2.80"}},
		{"name":"v6","type":"IPv6 Address","private":{"Address":"2001:DB8:0::80"}}]}`)
	got := u.as("reader").want(200, "GET /addresses", "", `"v4","address":"192.0.2.80"`, `"v6","address":"2001:db8::80"`)
	if strings.Contains(got, "unset") {
		t.Errorf("a resource without an address is listed: %s", got)
	}
}
