package httpapi

import "testing"

func TestRotateKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	u, reader := f.browser("admin"), f.browser("reader")
	reader.want(403, "GET /keys", "")
	reader.want(403, "POST /keys/rotate", "")
	u.want(200, "GET /keys", "", `"rotations":0}`)
	u.want(204, "POST /keys/rotate", "")
	u.await("GET /keys", `"rotations":1}`)
}
