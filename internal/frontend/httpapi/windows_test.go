package httpapi

import "testing"

// The node of this test has no recorder. conformance/management reads a recording and the check.
func TestRecordingSwitch(t *testing.T) {
	t.Parallel()
	u, _ := withClusAPI(t)
	reader := u.browser("reader")
	for _, request := range []string{
		"POST /windows/check", "GET /windows/recording", "POST /windows/recording/start", "POST /windows/recording/stop",
	} {
		reader.want(403, request, "")
	}
	reader.want(403, "POST /windows/recording/page", `{"node":"a","part":"calls"}`)
	u.want(200, "GET /windows/recording", "", `"on":false`)
	u.want(400, "POST /windows/recording/start", `{"seconds":86401}`, "24 hours")
	u.want(200, "POST /windows/recording/start", "", `"on":true`)
	u.want(200, "POST /windows/recording/stop", "", `"on":false`, `"stopped":true`)
	u.want(400, "POST /windows/recording/page", `{"node":"a","part":"../db"}`, "no part")
	u.want(404, "POST /windows/recording/page", `{"node":"missing","part":"calls"}`, "no node is named")
	u.served["checkWindows"], u.served["readRecording"] = true, true
}
