package location

import (
	"strings"
	"testing"
	"time"
)

func TestExpires(t *testing.T) {
	for token, want := range map[Secret]string{
		"?sv=1&se=2030-01-02T03%3A04%3A05Z&sig=x": "2030-01-02T03:04:05Z",
		"se=2030-01-02T03:04:05.0000000Z":         "2030-01-02T03:04:05Z",
		"se=2030-01-02T03:04Z":                    "2030-01-02T03:04:00Z",
		"se=2030-01-02T03:04+01:00":               "2030-01-02T02:04:00Z",
		"se=2030-01-02":                           "2030-01-02T00:00:00Z",
		"se=2030-01-09&ske=2030-01-02":            "2030-01-02T00:00:00Z",
		"se=2030-01-02&ske=2030-01-09":            "2030-01-02T00:00:00Z",
		"si=policy&sig=x":                         "0001-01-01T00:00:00Z",
		"se=soon":                                 "0001-01-01T00:00:00Z",
	} {
		if got := (Location{Kind: Azure, Token: token}).Expires().Format(time.RFC3339); got != want {
			t.Errorf("%s ends at %s, want %s", string(token), got, want)
		}
	}
}

func TestCredentialFlaws(t *testing.T) {
	const day = 24 * time.Hour
	l := Location{Kind: Azure, Token: "se=2030-01-02&sig=x"}
	for _, c := range []struct {
		left             time.Duration
		cause            string
		serious, refused bool
	}{
		{31 * day, "", false, false},
		{7 * day, "expires at 2030-01-02T00:00:00Z", false, false},
		{10 * time.Minute, "expires at", true, false},
		{0, "expired at", true, true},
	} {
		now := l.Expires().Add(-c.left)
		var got Flaw
		if flaws := l.CredentialFlaws(now); flaws != nil {
			got = flaws[0]
		}
		if (got.Cause == "") != (c.cause == "") || !strings.Contains(got.Cause, c.cause) || got.Serious != c.serious {
			t.Errorf("with %v left: %q, serious: %v", c.left, got, got.Serious)
		}
		if err := l.CheckExpiry(now); (err != nil) != c.refused {
			t.Errorf("with %v left: %v", c.left, err)
		}
	}
	if flaws := (Location{Kind: S3, Token: "session"}).CredentialFlaws(time.Now()); len(flaws) != 1 || flaws[0].Serious {
		t.Errorf("a session token has the flaws %q", flaws)
	}
}

// The status of a node includes the end, so JSON must be able to express it.
func FuzzExpires(f *testing.F) {
	f.Add("se=9999-12-31T23:59:59-05:00")
	f.Add("se=0000-01-01T00:00%2B05:00&ske=2030-01-02")
	f.Fuzz(func(t *testing.T, token string) {
		if _, err := (Location{Kind: Azure, Token: Secret(token)}).Expires().MarshalJSON(); err != nil {
			t.Error(err)
		}
	})
}
