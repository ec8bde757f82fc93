package postgres

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// A clone names up to two repositories. The name of each of their properties is a use followed by a
// field, such as BackupEndpoint.
const (
	ForBackup  = "Backup"  // receives the backups and the WAL
	ForRestore = "Restore" // is only read, to make the first instance

	FieldRepository = "Repository" // an absolute path, or s3://BUCKET/PATH
	FieldEndpoint   = "Endpoint"   // https://HOST[:PORT]
	FieldRegion     = "Region"
	FieldCA         = "CA"         // certificates in PEM; "" selects those of the system
	FieldAccessKey  = "AccessKey"  // a secret
	FieldSecretKey  = "SecretKey"  // a secret
	FieldPassphrase = "Passphrase" // a secret; "" is a repository without encryption
)

// RepositoryFields lists the fields.
var RepositoryFields = []string{FieldRepository, FieldEndpoint, FieldRegion, FieldCA, FieldAccessKey, FieldSecretKey, FieldPassphrase}

// RepositorySecrets lists the properties of repositories that are secrets.
var RepositorySecrets = []string{
	ForBackup + FieldAccessKey, ForBackup + FieldSecretKey, ForBackup + FieldPassphrase,
	ForRestore + FieldAccessKey, ForRestore + FieldSecretKey, ForRestore + FieldPassphrase,
}

// DefaultRegion is the region of an S3 repository that names none.
const DefaultRegion = "us-east-1"

const (
	maxField = 512      // bytes
	maxCA    = 32 << 10 // bytes
)

// Repository is where pgBackRest keeps the backups and the WAL of one database. The zero value is
// none. A directory has only a Location and a Passphrase.
type Repository struct {
	Location   string `json:"location"`
	Endpoint   string `json:"endpoint,omitempty"`
	Region     string `json:"region,omitempty"`
	CA         string `json:"ca,omitempty"`
	AccessKey  string `json:"accessKey,omitempty"`
	SecretKey  string `json:"secretKey,omitempty"`
	Passphrase string `json:"passphrase,omitempty"`
}

// Bucket splits the Location. The bucket of a directory is "".
func (r Repository) Bucket() (bucket, dir string) {
	rest, ok := strings.CutPrefix(r.Location, "s3://")
	if !ok {
		return "", path.Clean(r.Location)
	}
	bucket, dir, _ = strings.Cut(rest, "/")
	return bucket, path.Clean("/" + dir)
}

// Place is equal for two parsed repositories that name the same place in the same way.
func (r Repository) Place() string { return strings.TrimSpace(r.Location + " " + r.Endpoint) }

var (
	bucketName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]*$`)
	regionName = regexp.MustCompile(`^[\w.-]+$`)
)

// ParseRepository reads the repository of a use from the properties. It does not require the keys,
// because secrets are set apart from other properties.
func ParseRepository(use string, property func(name string) string) (Repository, error) {
	get := func(field string) string { return strings.TrimSpace(property(use + field)) }
	refuse := func(field string, err error) (Repository, error) {
		return Repository{}, fmt.Errorf("property %s: %w", use+field, err)
	}
	r := Repository{Location: get(FieldRepository)}
	if r.Location == "" {
		return r, nil
	}
	for _, field := range RepositoryFields {
		if text := get(field); field != FieldCA && (len(text) > maxField || strings.ContainsFunc(text, unicode.IsControl)) {
			return refuse(field, fmt.Errorf("it must be one line of at most %d bytes", maxField))
		}
	}
	bucket, dir := r.Bucket()
	switch {
	case get(FieldPassphrase) == "" && property(use+FieldPassphrase) != "":
		return refuse(FieldPassphrase, errors.New("it has only spaces"))
	case dir != strings.TrimSpace(dir):
		return refuse(FieldRepository, errors.New("its name ends with a space"))
	case path.IsAbs(r.Location) && dir != "/":
		return Repository{Location: dir, Passphrase: get(FieldPassphrase)}, nil
	case !bucketName.MatchString(bucket): // the text is not repeated, because a URL may hold keys
		return refuse(FieldRepository, errors.New("give a directory such as /mnt/backups/shop, or s3://BUCKET/PATH"))
	}
	r = Repository{
		Location: "s3://" + bucket + strings.TrimSuffix(dir, "/"), Region: cmp.Or(get(FieldRegion), DefaultRegion),
		CA: get(FieldCA), AccessKey: get(FieldAccessKey), SecretKey: get(FieldSecretKey), Passphrase: get(FieldPassphrase),
	}
	var err error
	if r.Endpoint, err = parseEndpoint(get(FieldEndpoint)); err != nil {
		return refuse(FieldEndpoint, err)
	}
	if !regionName.MatchString(r.Region) {
		return refuse(FieldRegion, fmt.Errorf("%q is not a region such as %s", r.Region, DefaultRegion))
	}
	if r.CA != "" && (len(r.CA) > maxCA || !x509.NewCertPool().AppendCertsFromPEM([]byte(r.CA)) || strings.Contains(r.CA, "PRIVATE KEY")) {
		return refuse(FieldCA, fmt.Errorf("it must hold certificates in PEM, of at most %d KiB, and no private key", maxCA>>10))
	}
	return r, nil
}

var endpointHost = regexp.MustCompile(`^([\w.-]+|\[[0-9A-Fa-f:.]+\])(:\d+)?$`)

func parseEndpoint(text string) (string, error) {
	if strings.HasPrefix(text, "http://") {
		return "", errors.New("pgBackRest reaches S3 only over TLS: give https://HOST[:PORT]")
	}
	host := strings.TrimSuffix(strings.TrimPrefix(text, "https://"), "/")
	port, err := strconv.ParseUint(cmp.Or((&url.URL{Host: host}).Port(), "443"), 10, 16)
	if !endpointHost.MatchString(host) || err != nil || port == 0 {
		return "", errors.New("a repository in S3 needs an endpoint of the form https://HOST[:PORT]")
	}
	return "https://" + strings.ToLower(strings.TrimSuffix(host, ":443")), nil
}
