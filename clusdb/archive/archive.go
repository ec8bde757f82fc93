// Package archive reads and writes backups of the cluster database: tar files compressed with zstd,
// with a manifest, checksums and an HMAC. It knows only the format, and builds on every system that
// clusctl runs on. Package clusdb provides the content. DESIGN.md describes the format.
package archive

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The newest versions that this release reads.
const (
	Format         = 1  // of the archive; Encode produces it
	RecordFormat   = 1  // of the records in the snapshot
	CommandVersion = 12 // of the cluster that wrote the records
)

// Extension ends the name of an archive.
const Extension = ".clusbak"

// Names of the members that a manifest can list.
const (
	MemberSnapshot = "database.snap" // all records of the database; required
	MemberHive     = "CLUSDB"        // the registry at the same index, as a hive
	MemberWriter   = "writer.xml"    // the writer metadata document
	MemberKey      = "db.key.age"    // the key of the secrets, encrypted to the recovery recipients
	MemberNode     = "node.tar.age"  // the node's configuration, encrypted likewise
)

// Names of the two members with which every archive begins.
const (
	memberManifest = "manifest.json"
	memberMAC      = "manifest.mac"
)

// Limits of an archive.
const (
	MaxSize     = 1 << 30 // bytes of all members together, and of the file
	maxManifest = 1 << 20 // bytes
	maxMembers  = 64
	maxWindow   = 8 << 20 // bytes of history that the decompressor keeps
)

// Reasons for refusing an archive.
var (
	ErrNotArchive = errors.New("not a cluster backup")
	ErrCut        = errors.New("the backup is cut short, or its end is damaged")
	ErrDamaged    = errors.New("the backup is damaged")
	ErrNewer      = errors.New("the backup needs a newer version of this program")
	ErrForeign    = errors.New("the backup is of another cluster")
	ErrForged     = errors.New("the backup was changed after the cluster wrote it")
	ErrEncrypted  = errors.New("the backup is encrypted")
	ErrNoKey      = errors.New("the backup does not provide the cluster's key")
	ErrTooLarge   = errors.New("a backup is limited to 1 GiB")
)

// Manifest describes an archive. Until Authenticate has succeeded, it is only what the file claims.
type Manifest struct {
	Format    int       `json:"format"`
	Cluster   string    `json:"cluster"`
	ClusterID string    `json:"cluster_id"`
	Epoch     uint64    `json:"epoch,string"` // as stored; too large for a JSON number
	Index     uint64    `json:"index"`
	Term      uint64    `json:"term"`
	Time      time.Time `json:"time"`
	Node      string    `json:"node"` // the node that made the backup
	// Local means that the node made the backup without quorum, so it may lack changes.
	Local bool `json:"local"`

	Program        string `json:"program"` // version of clusd
	CommandVersion uint32 `json:"command_version"`
	RecordFormat   uint32 `json:"record_format"`

	Nodes     []string `json:"nodes"`
	Groups    int      `json:"groups"`
	Resources int      `json:"resources"`

	KeyFingerprint string  `json:"key_fingerprint"`
	Members        []Entry `json:"members"`
}

// Entry describes one member.
type Entry struct {
	Name   string `json:"name"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
}

// Has reports whether the archive has a member.
func (m *Manifest) Has(name string) bool {
	for _, e := range m.Members {
		if e.Name == name {
			return true
		}
	}
	return false
}

// FileName returns the default name of the archive, CLUSTER-TIME-INDEX.clusbak. It is a safe file
// name whatever the manifest contains.
func (m *Manifest) FileName() string {
	name := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' {
			return r
		}
		return '_'
	}, strings.TrimLeft(m.Cluster, "-"))
	return fmt.Sprintf("%.63s-%s-%d%s", name, m.Time.UTC().Format("20060102T150405Z"), m.Index, Extension)
}

// CheckCluster returns ErrForeign unless the archive is of the cluster with this GUID.
func (m *Manifest) CheckCluster(id string) error {
	if !strings.EqualFold(m.ClusterID, id) {
		return fmt.Errorf("%w: it is of %q with ID %q, and this cluster has ID %s", ErrForeign, m.Cluster, m.ClusterID, id)
	}
	return nil
}

// Archive is an archive in memory. Its checksums have been verified.
type Archive struct {
	Manifest Manifest

	encoded []byte // the manifest as stored
	mac     []byte // in hexadecimal, as stored
	members map[string][]byte

	encrypted bool
}

// WasEncrypted reports whether the whole file was encrypted.
func (a *Archive) WasEncrypted() bool { return a.encrypted }

// Member returns the content of a member, or nil if the archive has none of that name.
func (a *Archive) Member(name string) []byte { return a.members[name] }

// Authenticate checks that a holder of key, the content of db.key, wrote the archive. Errors:
// ErrForeign, ErrForged. After a key rotation, db.key also has the keys of earlier archives.
func (a *Archive) Authenticate(key []byte) error {
	for one := range slices.Chunk(key, keySize) {
		if Fingerprint(one) == a.Manifest.KeyFingerprint {
			key = one
			break
		}
	}
	if have := Fingerprint(key); have != a.Manifest.KeyFingerprint {
		return fmt.Errorf("%w: it is of %q, whose key has the fingerprint %q, but this key has %s", ErrForeign, a.Manifest.Cluster, a.Manifest.KeyFingerprint, have)
	}
	if !hmac.Equal(a.mac, sign(key, a.encoded)) {
		return fmt.Errorf("%w: the HMAC of its manifest is wrong", ErrForged)
	}
	return nil
}

// Fingerprint identifies a cluster's key without revealing it.
func Fingerprint(key []byte) string { return hex.EncodeToString(derive(key, "fingerprint")[:16]) }

// sign returns the content of manifest.mac.
func sign(key, manifest []byte) []byte {
	mac := hmac.New(sha256.New, derive(key, "manifest"))
	mac.Write(manifest)
	return fmt.Appendf(nil, "%x\n", mac.Sum(nil))
}

// derive returns a key for one purpose, so that db.key itself is used only to encrypt secrets. It
// takes the first key of db.key, which is the current one.
func derive(key []byte, purpose string) []byte {
	derived, _ := hkdf.Key(sha256.New, key[:min(len(key), keySize)], nil, "clusd backup "+purpose, sha256.Size) // fails only for longer outputs
	return derived
}
