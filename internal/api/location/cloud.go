package location

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// The defaults of Windows' cloud witness.
const (
	defaultContainer   = "msft-cloud-witness"
	defaultAzureSuffix = "core.windows.net"
)

var (
	azureAccount   = regexp.MustCompile(`^[a-z0-9]{3,24}$`)
	azureContainer = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$`)
	dnsSuffix      = regexp.MustCompile(`^[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)+$`)
	s3Bucket       = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)
	s3Prefix       = regexp.MustCompile(`^(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$`)
	s3Region       = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)
)

// The errors for a URL do not quote it, since it may have a credential by mistake.
var (
	errCloudURL      = errors.New("the URL is neither https://ACCOUNT.blob.core.windows.net[/CONTAINER] nor s3://BUCKET[/PREFIX]?region=REGION[&endpoint=URL]")
	errURLCredential = errors.New("the URL must not contain a password or a shared access signature: give credentials separately")
)

// ParseCloud parses the URL of a cloud witness. The result has no credentials. For Azure, its User
// is the account. The forms are:
//
//	https://ACCOUNT.blob.SUFFIX[/CONTAINER]
//	http[s]://HOST[:PORT]/ACCOUNT[/CONTAINER]
//	s3://BUCKET[/PREFIX]?region=REGION
//	s3://BUCKET[/PREFIX]?endpoint=URL[&region=REGION]
func ParseCloud(text string) (Location, error) {
	if err := checkText("URL", text); err != nil {
		return Location{}, err
	}
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Hostname() == "" || u.Fragment != "":
		return Location{}, errCloudURL
	case u.User != nil || u.Scheme != "s3" && u.RawQuery != "":
		return Location{}, errURLCredential
	case u.Scheme == "s3":
		return parseS3(u)
	case u.Scheme == "http" || u.Scheme == "https":
		return parseAzure(u)
	}
	return Location{}, errCloudURL
}

func parseAzure(u *url.URL) (Location, error) {
	base := url.URL{Scheme: u.Scheme, Host: strings.ToLower(u.Host)}
	container := strings.Trim(u.Path, "/")
	account, _, _ := strings.Cut(base.Host, ".")
	if !strings.Contains(base.Host, ".blob.") {
		account, container, _ = strings.Cut(container, "/")
		base.Path = "/" + account
	}
	container = cmp.Or(container, defaultContainer)
	if !azureAccount.MatchString(account) || !azureContainer.MatchString(container) {
		return Location{}, errCloudURL
	}
	return Location{Kind: Azure, Address: base.String() + "/" + container, User: account}, nil
}

func parseS3(u *url.URL) (Location, error) {
	q, err := url.ParseQuery(u.RawQuery)
	if err != nil || !s3Bucket.MatchString(u.Host) {
		return Location{}, errCloudURL
	}
	for name, values := range q {
		if !slices.Contains([]string{"endpoint", "region"}, name) || len(values) > 1 {
			return Location{}, errors.New("an S3 URL takes only the parameters endpoint and region, each once")
		}
	}
	prefix, region, endpoint := strings.TrimSuffix(u.Path, "/"), q.Get("region"), q.Get("endpoint")
	if !s3Prefix.MatchString(prefix) {
		return Location{}, errors.New("the prefix in an S3 URL may have only letters, digits, and . _ - /")
	}
	if endpoint != "" {
		region = cmp.Or(region, "us-east-1")
	}
	if !s3Region.MatchString(region) {
		return Location{}, errors.New("an S3 URL needs the bucket's region, as in s3://BUCKET?region=eu-west-1, or endpoint=URL")
	}
	address := "s3://" + u.Host + prefix + "?"
	if endpoint != "" {
		e, bad := url.Parse(strings.TrimSuffix(endpoint, "/"))
		if bad != nil || e.Scheme != "http" && e.Scheme != "https" || e.Hostname() == "" || strings.ContainsAny(e.Host, "%&;+") ||
			e.User != nil || e.Path != "" || e.RawQuery != "" || e.Fragment != "" {
			return Location{}, errors.New("the endpoint in an S3 URL is not of the form https://HOST[:PORT]")
		}
		address += "endpoint=" + e.Scheme + "://" + strings.ToLower(e.Host) + "&"
	}
	return Location{Kind: S3, Address: address + "region=" + region}, nil
}

// Bucket returns the HTTP URL of the bucket and prefix of a location on S3, and the region.
func (l Location) Bucket() (base, region string) {
	u, err := url.Parse(l.Address)
	if err != nil {
		return "", ""
	}
	region = u.Query().Get("region")
	if endpoint := u.Query().Get("endpoint"); endpoint != "" {
		return endpoint + "/" + u.Host + u.Path, region
	}
	host := "s3." + region + ".amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		host += ".cn"
	}
	if strings.Contains(u.Host, ".") { // Amazon's wildcard certificate covers one label only
		return "https://" + host + "/" + u.Host + u.Path, region
	}
	return "https://" + u.Host + "." + host + u.Path, region
}

// fromCloudProperties accepts Windows' EndPointInfo, which is a DNS suffix, and any URL that
// ParseCloud accepts.
func fromCloudProperties(account, endpoint string) (Location, error) {
	if endpoint == "" || dnsSuffix.MatchString(endpoint) {
		if account = strings.ToLower(account); !azureAccount.MatchString(account) {
			return Location{}, errors.New("property AccountName: an Azure storage account has a name of 3 to 24 letters and digits")
		}
		endpoint = "https://" + account + ".blob." + cmp.Or(endpoint, defaultAzureSuffix)
	}
	l, err := ParseCloud(endpoint)
	switch {
	case err != nil:
		return Location{}, fmt.Errorf("property EndPointInfo: %w", err)
	case l.Kind == S3:
		l.User = account
	case account != "" && !strings.EqualFold(account, l.User):
		return Location{}, fmt.Errorf("property AccountName: the URL in EndPointInfo belongs to the account %s", l.User)
	}
	return l, nil
}

// endPointInfo returns the DNS suffix, as Windows has it, if that says all. Otherwise it returns
// the address.
func (l Location) endPointInfo() string {
	rest, prefixed := strings.CutPrefix(l.Address, "https://"+l.User+".blob.")
	if suffix, ok := strings.CutSuffix(rest, "/"+defaultContainer); prefixed && ok && dnsSuffix.MatchString(suffix) {
		return suffix
	}
	return l.Address
}
