package peer

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestTokenRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tok := Token{
			Expires: time.Unix(rapid.Int64Range(0, 1<<32-1).Draw(t, "expires"), 0),
			Cluster: rapid.StringN(0, -1, 255).Draw(t, "cluster"), Addr: rapid.StringN(0, -1, 255).Draw(t, "addr"),
		}
		copy(tok.ID[:], rapid.SliceOfN(rapid.Byte(), 8, 8).Draw(t, "id"))
		copy(tok.Secret[:], rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "secret"))
		copy(tok.CA[:], rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "ca"))
		text := tok.Text()
		if got, err := ParseToken(text); err != nil || got != tok {
			t.Fatalf("%+v, %v", got, err)
		}
		rec, err := ParseTokenRecord(tok.Record().Binary())
		if err != nil || rec != tok.Record() {
			t.Fatalf("%+v, %v", rec, err)
		}
		// A single wrong or missing character is detected.
		i := rapid.IntRange(0, len(text)-1).Draw(t, "at")
		if bad := text[:i] + "~" + text[i+1:]; bad != text {
			if _, err := ParseToken(bad); err == nil {
				t.Fatalf("%q was accepted as a token", bad)
			}
		}
		if _, err := ParseToken(text[:i] + text[i+1:]); err == nil {
			t.Fatalf("a token without character %d was accepted", i)
		}
	})
}

func TestTokenHidesItsSecret(t *testing.T) {
	tok, err := testCredentials(testAuthority(), testIdentity(1)).NewToken(time.Hour, "CLUS1", "10.0.0.1:3344", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if n := len(tok.Text()); n > 110 {
		t.Errorf("%d characters are too many to paste", n)
	}
	secret := fmt.Sprintf("%x", tok.Secret)
	for _, s := range []string{
		fmt.Sprint(tok), fmt.Sprintf("%+v", tok), fmt.Sprintf("%#v", tok), fmt.Sprintf("%v", &tok), fmt.Sprintf("%x", tok.Record().Binary()),
	} {
		if strings.Contains(s, secret) || strings.Contains(s, tok.Text()[10:40]) || strings.Contains(s, fmt.Sprint(tok.Secret)) {
			t.Errorf("%q holds the secret", s)
		}
	}
}

func TestCheckToken(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	tok := Token{ID: [8]byte{1}, Secret: [16]byte{2}, CA: Fingerprint{3}, Expires: now.Add(time.Hour)}
	k1, k2 := KeyHash{1}, KeyHash{2}
	used := func(r TokenRecord) TokenRecord { r.UsedBy = k1; return r }
	same := func(r TokenRecord) TokenRecord { return r }
	for name, c := range map[string]struct {
		record func(TokenRecord) TokenRecord
		token  func(*Token)
		key    KeyHash
		at     time.Time
		want   error
	}{
		"good":                      {record: same, key: k1, at: now},
		"good to the last second":   {record: same, key: k1, at: tok.Expires.Add(-1)},
		"expired":                   {record: same, key: k1, at: tok.Expires, want: ErrTokenExpired},
		"the token's date is moot":  {record: same, key: k1, at: tok.Expires, token: func(t *Token) { t.Expires = now.Add(9 * time.Hour) }, want: ErrTokenExpired},
		"used by another":           {record: used, key: k2, at: now, want: ErrTokenUsed},
		"used by another, expired":  {record: used, key: k2, at: tok.Expires, want: ErrTokenUsed},
		"repeated":                  {record: used, key: k1, at: now},
		"repeated later":            {record: used, key: k1, at: tok.Expires.Add(time.Hour)},
		"no key":                    {record: used, at: now, want: ErrTokenUsed},
		"no key, expired":           {record: same, at: tok.Expires, want: ErrTokenExpired},
		"other secret":              {record: same, key: k1, at: now, token: func(t *Token) { t.Secret[15]++ }, want: ErrTokenUnknown},
		"other secret, used":        {record: used, key: k1, at: now, token: func(t *Token) { t.Secret[15]++ }, want: ErrTokenUnknown},
		"other id":                  {record: same, key: k1, at: now, token: func(t *Token) { t.ID[0]++ }, want: ErrTokenUnknown},
		"other cluster":             {record: same, key: k1, at: now, token: func(t *Token) { t.CA[0]++ }, want: ErrTokenOtherCluster},
		"no record":                 {key: k1, at: now, want: ErrTokenUnknown},
		"hash of the secret itself": {record: same, key: k1, at: now, token: func(t *Token) { copy(t.Secret[:], tok.Secret[1:]) }, want: ErrTokenUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			presented := tok
			if c.token != nil {
				c.token(&presented)
			}
			var rec *TokenRecord
			if c.record != nil {
				r := c.record(tok.Record())
				rec = &r
			}
			err := CheckToken(rec, presented, c.key, c.at)
			var r *Refused
			if !errors.Is(err, c.want) || (c.want == nil) != (err == nil) || err != nil && !errors.As(err, &r) {
				t.Errorf("%v, want %v", err, c.want)
			}
		})
	}
}

func TestNewTokenRefusesLongTexts(t *testing.T) {
	c := testCredentials(testAuthority(), testIdentity(1))
	if _, err := c.NewToken(time.Hour, strings.Repeat("x", 256), "", time.Now()); err == nil {
		t.Error("a name of 256 bytes was accepted")
	}
}

func FuzzToken(f *testing.F) {
	f.Add("clusd1.")
	f.Add(Token{Cluster: "CLUS1", Addr: "h:1"}.Text())
	f.Add(Token{}.Text() + "A")
	f.Fuzz(func(t *testing.T, s string) {
		tok, err := ParseToken(s)
		if err == nil && tok.Text() != strings.Join(strings.Fields(s), "") {
			t.Errorf("%q is read as %q", s, tok.Text())
		}
	})
}
