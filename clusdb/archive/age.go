package archive

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"filippo.io/age"
)

// Identity is a private key of age (https://age-encryption.org/v1).
type Identity = age.Identity

// ageMagic begins every file that age has encrypted.
const ageMagic = "age-encryption.org/"

// maxKeyFile is the size limit of a file of identities, and of db.key.
const maxKeyFile = 1 << 20

// CheckRecipient returns an error unless s is a public key as age-keygen prints it.
func CheckRecipient(s string) error {
	_, err := parseRecipient(s)
	return err
}

// parseRecipient never quotes s in an error, because it may be a private key given by mistake.
func parseRecipient(s string) (age.Recipient, error) {
	if strings.Contains(strings.ToUpper(s), "AGE-SECRET-KEY-") {
		return nil, errors.New("this is a private key: give the public key, which age-keygen -y prints")
	}
	// age cannot encrypt to both kinds of key at once, and earlier releases know only X25519.
	if strings.HasPrefix(s, "age1pq1") {
		return nil, errors.New("this is a post-quantum key, which clusd does not support: make a key with age-keygen -pq=false")
	}
	r, err := age.ParseX25519Recipient(s)
	if err != nil {
		return nil, errors.New("a recipient is a public key as age-keygen prints it: age1 and 58 more characters, the last 6 of which are a checksum")
	}
	return r, nil
}

// Encrypt encrypts data with age, so that the identity of any of the recipients decrypts it.
func Encrypt(data []byte, recipients []string) ([]byte, error) {
	var parsed []age.Recipient
	for _, s := range recipients {
		r, err := parseRecipient(s)
		if err != nil {
			return nil, err
		}
		parsed = append(parsed, r)
	}
	var out bytes.Buffer
	w, err := age.Encrypt(&out, parsed...)
	if err != nil {
		return nil, fmt.Errorf("encrypt: %w", err)
	}
	if _, err = w.Write(data); err != nil {
		return nil, err
	}
	err = w.Close()
	return out.Bytes(), err
}

// ReadIdentities reads a file of private keys as age-keygen writes it.
func ReadIdentities(path string) ([]Identity, error) {
	data, err := readKeyFile(path)
	if err != nil {
		return nil, err
	}
	identities, err := age.ParseIdentities(bytes.NewReader(data))
	if err != nil { // its text can quote the file
		return nil, fmt.Errorf("%s is not a file of private keys as age-keygen writes it", path)
	}
	return identities, nil
}

// keySize is the size in bytes of each key in db.key.
const keySize = 32

// ReadKey reads a copy of db.key.
func ReadKey(path string) ([]byte, error) {
	key, err := readKeyFile(path)
	if err == nil && (len(key) == 0 || len(key)%keySize != 0) {
		return nil, fmt.Errorf("%s is not a copy of db.key: it has %d bytes, not %d for each key", path, len(key), keySize)
	}
	return key, err
}

func readKeyFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // only read
	return io.ReadAll(io.LimitReader(f, maxKeyFile))
}

func isEncrypted(data []byte) bool { return bytes.HasPrefix(data, []byte(ageMagic)) }

var errNoIdentity = errors.New("none of the given identities decrypts it")

func decrypt(data []byte, identities []Identity) ([]byte, error) {
	if len(identities) == 0 {
		return nil, errNoIdentity
	}
	r, err := age.Decrypt(bytes.NewReader(data), identities...)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, errNoIdentity
	}
	if err == nil {
		data, err = io.ReadAll(r)
	}
	if err != nil {
		return nil, decryptError(err)
	}
	return data, nil
}

// Decrypt returns the content of an encrypted member, such as MemberNode.
func (a *Archive) Decrypt(name string, identities ...Identity) ([]byte, error) {
	if !a.Manifest.Has(name) {
		return nil, fmt.Errorf("the backup has no member %s", name)
	}
	plain, err := decrypt(a.members[name], identities)
	if err != nil {
		return nil, fmt.Errorf("member %s: %w", name, err)
	}
	return plain, nil
}

// Key decrypts the db.key in the archive, and authenticates the archive with it.
//
// Someone who knows a recipient's public key can make an archive that passes this check, with a
// db.key of their own. Only the fingerprint of the key shows that the archive is of the expected
// cluster. Errors: ErrNoKey and those of Authenticate.
func (a *Archive) Key(identities ...Identity) ([]byte, error) {
	if !a.Manifest.Has(MemberKey) {
		return nil, fmt.Errorf("%w: the cluster had no recovery recipient, so you need a copy of db.key", ErrNoKey)
	}
	key, err := a.Decrypt(MemberKey, identities...)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoKey, err)
	}
	if err = a.Authenticate(key); err != nil {
		return nil, err
	}
	return key, nil
}
