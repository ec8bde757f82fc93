package alert

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

const someMail = `"mail":{"server":"localhost:587","from":"a@example.com","to":["Ops <b@example.com>"]`

// checkCases has a part of the error for the fields of a receiver.
var checkCases = map[string]string{
	`"webhook":"HTTPS://u:SECRET@localhost/SECRET?SECRET"`: "<nil>",
	`"webhook":"localhost/SECRET"`:                         "valid URL",
	`"webhook":"https://localhost/%SECRET"`:                "valid URL",
	`"name":"https://localhost/SECRET"`:                    "the name",
	`"name":"events.script","script":"/x"`:                 "the name",
	`"script":"x"`:                                         "absolute",
	`"script":"/x\u0000"`:                                  "control",
	`"script":"/x","webhook":"http://localhost"`:           "exactly one",
	`"webhook":"http://localhost","format":"teams"`:        "<nil>",
	`"webhook":"http://localhost","format":"SECRET"`:       "slack, teams or alertmanager",
	`"script":"/x","format":"slack"`:                       "only a webhook",
	`"problemsOnly":true`:                                  "exactly one",

	someMail + `,"user":"u","password":"SECRET","tls":"TLS"}`:   "<nil>",
	someMail + `,"user":"u","password":"SECRET","tls":"none"}`:  "reveal",
	someMail + `,"user":"u"}`:                                   "both",
	someMail + `,"tls":"yes"}`:                                  "allowed",
	someMail + `,"server":"smtp://u:SECRET@localhost:25"}`:      "HOST:PORT",
	someMail + `,"to":[]}`:                                      "1 to 10",
	someMail + `,"from":"a@example.com\r\nBcc: c@example.com"}`: "not a mail address",
}

func TestCheck(t *testing.T) {
	for fields, want := range checkCases {
		r := Receiver{Name: "ops"}
		if err := json.Unmarshal([]byte("{"+fields+"}"), &r); err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprint(r.Check())
		if r.Check() == nil {
			got += fmt.Sprint(r.Summary(), r.Summary().Mail)
		}
		if !strings.Contains(got, want) || strings.Contains(got, "SECRET") {
			t.Errorf("%s: got %s, want %s", fields, got, want)
		}
	}
}

func FuzzCheck(f *testing.F) {
	for fields := range checkCases {
		f.Add([]byte("{" + fields + "}"))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		r := Receiver{Name: "ops"}
		if json.Unmarshal(data, &r) == nil && r.Check() == nil && strings.ContainsAny(r.Name+r.Summary().Target, "\r\n\x00") {
			t.Errorf("accepted %s", data)
		}
	})
}
