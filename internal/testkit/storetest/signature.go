package storetest

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"net/url"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/location"
)

// Signature returns a shared access signature for the whole account.
func Signature(tb testing.TB, l location.Location, end time.Time) string {
	tb.Helper()
	const permissions, version = "rwdlac", "2020-12-06"
	expiry := end.UTC().Format(time.RFC3339)
	key, err := base64.StdEncoding.DecodeString(string(l.Key))
	must(tb, err)
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(strings.Join([]string{l.User, permissions, "b", "sco", "", expiry, "", "", version, "", ""}, "\n")))
	return url.Values{
		"sv": {version}, "ss": {"b"}, "srt": {"sco"}, "sp": {permissions}, "se": {expiry}, "sig": {base64.StdEncoding.EncodeToString(mac.Sum(nil))},
	}.Encode()
}
