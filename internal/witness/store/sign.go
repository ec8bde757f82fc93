package store

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/smithy-go/aws-http-auth/credentials"
	"github.com/aws/smithy-go/aws-http-auth/sigv4"
	v4 "github.com/aws/smithy-go/aws-http-auth/v4"

	"clusd/internal/api/location"
)

// azureVersion is the version of the Blob service's REST API.
const azureVersion = "2021-12-02"

func newS3(l location.Location, n *names) *service {
	base, region := l.Bucket()
	signer := sigv4.New(func(o *v4.SignerOptions) { o.AddPayloadHashHeader, o.DisableDoublePathEscape = true, true })
	return newService(l, base, n, func(r *http.Request, body []byte) error {
		hash := sha256.Sum256(body)
		return signer.SignRequest(&sigv4.SignRequestInput{
			Request: r, PayloadHash: hash[:], Service: "s3", Region: region,
			Credentials: credentials.Credentials{AccessKeyID: l.User, SecretAccessKey: string(l.Key), SessionToken: string(l.Token)},
		})
	})
}

// newAzure uses the shared access signature if there is one, and otherwise the account key.
func newAzure(l location.Location, n *names) *service {
	return newService(l, l.Address, n, func(r *http.Request, body []byte) error {
		r.Header.Set("X-Ms-Version", azureVersion)
		r.Header.Set("X-Ms-Date", time.Now().UTC().Format(http.TimeFormat))
		if len(body) > 0 {
			r.Header.Set("X-Ms-Blob-Type", "BlockBlob")
		}
		if l.Token != "" {
			r.URL.RawQuery = strings.TrimPrefix(r.URL.RawQuery+"&"+strings.TrimPrefix(string(l.Token), "?"), "&")
			return nil
		}
		key, err := base64.StdEncoding.DecodeString(string(l.Key))
		if err != nil {
			return errors.New("the account key is not in base64")
		}
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(sharedKeyText(r, l.User)))
		r.Header.Set("Authorization", "SharedKey "+l.User+":"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
		return nil
	})
}

// sharedKeyText returns the text that Azure's Shared Key scheme signs. It covers the headers and
// parameters that this package sends. Microsoft publishes its signer only inside the whole SDK.
func sharedKeyText(r *http.Request, account string) string {
	var length string
	if r.ContentLength > 0 {
		length = strconv.FormatInt(r.ContentLength, 10)
	}
	// The empty lines are standard headers that the requests do not have.
	lines := []string{r.Method, "", "", length, "", "", "", "", r.Header.Get("If-Match"), "", "", ""}
	for _, name := range []string{"x-ms-blob-type", "x-ms-date", "x-ms-version"} {
		if value := r.Header.Get(name); value != "" {
			lines = append(lines, name+":"+value)
		}
	}
	lines = append(lines, "/"+account+r.URL.EscapedPath())
	query := r.URL.Query()
	for _, name := range slices.Sorted(maps.Keys(query)) {
		lines = append(lines, name+":"+query.Get(name))
	}
	return strings.Join(lines, "\n")
}
