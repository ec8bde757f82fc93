package location

import (
	"fmt"
	"net/url"
	"strings"
	"time"
)

// How long before their end credentials are a flaw, and a serious one. The alert
// WitnessCredentialsExpire uses the second period too. It is shorter than the 7 days of a user
// delegation signature, so that a site which renews those in time has no problem.
const (
	expiryNotice  = 30 * 24 * time.Hour
	expiryProblem = 3 * 24 * time.Hour
)

const renewCredentials = "repeat clusctl quorum witness with new credentials"

// Expires returns the end of the credentials, or the zero time if they state none. Only a shared
// access signature does. It ends with its field se, or with the key that signed it (ske).
func (l Location) Expires() (end time.Time) {
	if l.Kind != Azure {
		return end
	}
	fields, _ := url.ParseQuery(strings.TrimPrefix(string(l.Token), "?")) // Check refuses a malformed one
	for _, name := range []string{"se", "ske"} {
		for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
			// A query turns the plus sign of an offset into a space.
			t, err := time.Parse(layout, strings.ReplaceAll(fields.Get(name), " ", "+"))
			if err == nil && t.UTC().Year() <= 9999 && t.Unix() > 0 && (end.IsZero() || t.Before(end)) {
				end = t.UTC()
			}
		}
	}
	return end
}

// CheckExpiry returns an error if the credentials have ended.
func (l Location) CheckExpiry(now time.Time) error {
	if end := l.Expires(); !end.IsZero() && !now.Before(end) {
		return fmt.Errorf("the shared access signature expired at %s: issue a new one", end.Format(time.RFC3339))
	}
	return nil
}

// CredentialFlaws returns the flaw of credentials that have ended or will end soon.
func (l Location) CredentialFlaws(now time.Time) []Flaw {
	if l.Kind == S3 && l.Token != "" {
		return []Flaw{{
			Cause:  "the session token does not state its end, which is at most 36 hours after its issue on Amazon S3",
			Remedy: "renew the token in time, or use an access key without one",
		}}
	}
	end := l.Expires()
	if end.IsZero() || end.Sub(now) > expiryNotice {
		return nil
	}
	verb := "expires"
	if !now.Before(end) {
		verb = "expired"
	}
	cause := fmt.Sprintf("the shared access signature %s at %s", verb, end.Format(time.RFC3339))
	return []Flaw{{Cause: cause, Remedy: renewCredentials, Serious: end.Sub(now) < expiryProblem}}
}
