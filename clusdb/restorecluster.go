package clusdb

import (
	"context"
	"crypto/cipher"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"clusd/clusdb/archive"
	"clusd/clusdb/internal/disk"
	"clusd/clusdb/internal/keyring"
	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/host/atomicfile"
)

// Errors of a restore of the cluster.
var (
	ErrNodeRuns  = errors.New("another node of the cluster is running")
	ErrNotMember = errors.New("no such node in the backup")
)

// RestoreOptions describe a restore of the whole cluster.
type RestoreOptions struct {
	Node      string   // name of this node, which the archive must list
	Addresses []string // host:port where the other nodes reach this machine

	// The cluster's key comes from SecretsFile. If that is missing, it is Key, or else the one in
	// the archive, which Identities decrypt.
	Key        []byte
	Identities []archive.Identity
	// NewIdentity creates a different cluster with the archive's configuration. It needs no key,
	// so it cannot authenticate the archive, and all secrets are lost.
	NewIdentity bool

	Evict []string // nodes, or the witness, that are left out
	Start bool     // groups keep their persistent state; otherwise all become offline

	// Edit makes further changes, if it is set. It can neither create keys nor write secrets.
	Edit   func(tx *registry.Tx) error
	Logger zerolog.Logger
}

// ClusterRestore is a prepared restore of the cluster. Its fields say what Commit will do.
type ClusterRestore struct {
	Epoch   uint64
	Members []RestoredMember
	Online  []string // groups whose persistent state is online in the archive
	Lost    []string // with NewIdentity: the names of the secrets that are dropped
	OldKey  bool     // a rotation has replaced the key that authenticates the archive

	HasLocal     bool         // the local replica was read
	LocalProblem error        // why an existing local replica could not be read
	Differences  []Difference // between the local replica and the archive

	o         RestoreOptions
	dir       string
	cluster   string // GUID in the archive
	key       keyring.Ring
	cipher    cipher.AEAD
	lock      *os.File // of dir; nil if dir is vacant
	pid       string
	store     *store.Store
	id        *pb.LogID
	cred      *peer.Credentials
	addresses []string // of all members that the archive or the local replica knows

	// Only tests change these.
	identify func(ctx context.Context, addr string) (peer.Identity, error)
	hook     func(point string)
}

// PrepareRestore verifies an archive and builds, in memory, a replica that begins a new epoch with
// the archive's content. It does not change the database in dir, which must not be open and may be
// absent. The caller must call Close. Errors: ErrInUse, ErrNoKey, ErrNotMember, and those of
// package archive.
func PrepareRestore(dir string, a *archive.Archive, o RestoreOptions) (*ClusterRestore, error) {
	r := &ClusterRestore{o: o, dir: dir, cluster: a.Manifest.ClusterID, identify: peer.Identify, hook: func(string) {}}
	if err := r.prepare(a); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

func (r *ClusterRestore) prepare(a *archive.Archive) error {
	if err := CheckPlace(r.dir); err != nil {
		return err
	}
	local := &localReplica{}
	if err := r.lockLocal(&a.Manifest, local); err != nil {
		return err
	}
	err := r.chooseKey(a)
	if err == nil {
		err = r.settleKeys(&a.Manifest)
	}
	if err != nil {
		return err
	}
	if r.cipher, err = registry.NewCipher(r.key); err != nil {
		return err
	}
	if r.lock != nil && r.LocalProblem == nil {
		err = readStopped(r.dir, r.o.Logger, func(tx *registry.Tx, _ *pb.LogID) error { return local.read(tx, r.cipher) })
		if disk.IsTransient(err) || errors.Is(err, ErrNoSpace) { // the replica may be intact, and know of evictions
			return fmt.Errorf("read the database in %s: %w", r.dir, err)
		}
		r.HasLocal, r.LocalProblem = err == nil, err
	}
	// Without a key, nothing vouches for the records.
	err = disk.CatchFaults(func() error { return r.build(a, local) })
	if !errors.Is(err, archive.ErrDamaged) && (errors.Is(err, ErrDamaged) || errors.Is(err, disk.ErrUnreadable)) {
		return fmt.Errorf("%w: %s: %w", archive.ErrDamaged, archive.MemberSnapshot, err)
	}
	return err
}

// lockLocal locks the local replica, if there is one, and checks that the archive may replace it.
func (r *ClusterRestore) lockLocal(m *archive.Manifest, local *localReplica) error {
	_, err := Exists(r.dir)
	if err != nil || Vacant(r.dir) {
		return err
	}
	if r.o.NewIdentity { // the database and its key cannot be replaced in one step
		return fmt.Errorf("a new identity needs a machine without a database: move %s and %s away first", r.dir, registry.SecretsFile(r.dir))
	}
	if r.lock, r.pid, err = lockDir(r.dir); err != nil {
		return err
	}
	id, err := raftlog.ReadID(filepath.Join(r.dir, logDir))
	if disk.IsTransient(err) {
		return err
	}
	if err != nil {
		r.LocalProblem = err
		return nil
	}
	local.id = id
	if err = m.CheckCluster(id.Cluster); err == nil && id.Node == quorum.WitnessNode {
		err = errors.New("this is the witness: restore the cluster on a node")
	}
	return err
}

// chooseKey sets the key of the restored cluster, and authenticates the archive with it. The
// machine's own key comes first: whoever knows a recovery recipient can make an archive with
// another key.
func (r *ClusterRestore) chooseKey(a *archive.Archive) error {
	if r.o.NewIdentity {
		r.key = keyring.NewKey()
		return nil
	}
	path := registry.SecretsFile(r.dir)
	own, err := peer.ReadSecret(path)
	switch {
	case err == nil:
		r.key = own
		if err = a.Authenticate(own); errors.Is(err, archive.ErrForeign) {
			err = fmt.Errorf("%w; if %s is damaged, older than a key rotation or left over from another cluster, move it away", err, path)
		}
		return err
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %w", ErrNoKey, err)
	case r.o.Key != nil:
		r.key = r.o.Key
		return a.Authenticate(r.key)
	case len(r.o.Identities) == 0:
		return fmt.Errorf("%w: %s does not exist", ErrNoKey, path)
	}
	r.key, err = a.Key(r.o.Identities...)
	return err
}

// indexJump is how far a restore advances the raft index. Incarnations and change numbers are
// indexes, and those of the new epoch must exceed the ones that the other nodes have seen.
const indexJump = 1 << 32

// build makes the new replica and its credentials.
func (r *ClusterRestore) build(a *archive.Archive, local *localReplica) error {
	if m := &a.Manifest; m.Index >= 1<<59 || m.Term >= 1<<59 || EpochGeneration(m.Epoch) >= 1<<16 {
		return fmt.Errorf("%w: its index, term or epoch is out of range", archive.ErrDamaged)
	}
	rev, err := loadRecords(a, max(a.Manifest.Index, local.index)+indexJump)
	if err != nil {
		return err
	}
	r.store = rev.Store
	tx := registry.NewTx(rev, "", nil)
	defer tx.Discard()
	content, err := readInventory(tx, r.cipher) // first, because it rejects a cycle of keys
	if err != nil {
		return err
	}
	if r.HasLocal {
		r.Differences, local.newer = local.content.changesTo(content), local.index > a.Manifest.Index
	} else {
		local.roster = roster{members: &registry.Members{}}
	}
	r.Epoch = epochAfter(max(a.Manifest.Epoch, local.id.GetEpoch(), firstEpoch), time.Now())
	r.id = &pb.LogID{Cluster: r.cluster, Copy: r.Epoch, Epoch: r.Epoch}
	members, err := r.planMembers(tx, local)
	if err != nil {
		return err
	}
	authority, err := r.certify(tx)
	if err != nil {
		return err
	}
	applier, err := registry.NewApplier(rev, func(string) {})
	if err != nil {
		return err
	}
	b := &epochBuilder{applier, a.Manifest.Term + 1, registry.Who{User: "root", Call: "restore cluster"}}
	if err = r.rewrite(b, members, authority); err != nil {
		return err
	}
	r.store.Current.Store(b.Revision)
	return nil
}

// certify issues this node's credentials, and returns the authority that has signed them.
func (r *ClusterRestore) certify(tx *registry.Tx) (authority *peer.Authority, err error) {
	if r.o.NewIdentity {
		r.id.Cluster = schema.NewID()
		authority, err = peer.NewAuthority(r.id.Cluster, time.Now())
	} else {
		authority, err = r.currentAuthority(tx)
	}
	if err != nil {
		return nil, err
	}
	key, err := peer.NewKey()
	if err != nil {
		return nil, err
	}
	r.cred, err = authority.Credentials(key, peer.Identity{Cluster: r.id.Cluster, Node: r.id.Node, Copy: peer.ID(r.id.Copy), Name: r.o.Node}, time.Now())
	return authority, err
}

func (r *ClusterRestore) archivedAuthority(tx *registry.Tx) (*peer.Authority, error) {
	sealed, err := tx.Hidden(registry.HiddenAuthority)
	if err != nil {
		return nil, err
	}
	text, err := r.cipher.Open(nil, nil, sealed, []byte(registry.HiddenAuthority))
	if err != nil {
		return nil, fmt.Errorf("%w: the key does not decrypt the certificate authority", ErrDamaged)
	}
	return peer.ParseAuthority(text)
}

// Limits of the search for running nodes.
const (
	probeTimeout      = 3 * time.Second
	maxProbeAddresses = 1024
)

// CheckStopped returns ErrNodeRuns if a node or witness of the cluster answers at an address that
// the archive or the local replica knows. Silence does not prove that they are stopped.
func (r *ClusterRestore) CheckStopped(ctx context.Context) error {
	probing, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	found := make([]string, len(r.addresses))
	var wg sync.WaitGroup
	for i, addr := range r.addresses {
		wg.Go(func() {
			who, err := r.identify(probing, addr)
			if errors.Is(err, peer.ErrHangs) {
				found[i] = fmt.Sprintf("%q accepts connections but does not answer, like a suspended node", addr)
			} else if err == nil && who.Cluster == r.cluster {
				found[i] = fmt.Sprintf("%q answers at %s", who.Name, addr)
			}
		})
	}
	wg.Wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if i := slices.IndexFunc(found, func(s string) bool { return s != "" }); i >= 0 {
		return fmt.Errorf("%w: %s", ErrNodeRuns, found[i])
	}
	return nil
}

// Restored is the result of a restore.
type Restored struct {
	Aside    string // new name of the old database directory; "" if there was none
	Unlinked bool   // SecretsFile was a symbolic link and has been replaced
}

// Commit puts the new replica in the place of the old one. A crash leaves one or the other. The
// operator must have confirmed that all other nodes are stopped. Error: ErrNodeRuns.
func (r *ClusterRestore) Commit(ctx context.Context) (done Restored, err error) {
	if err = r.CheckStopped(ctx); err != nil {
		return done, err
	}
	if r.lock == nil {
		parent, claimErr := claimVacant(r.dir)
		if claimErr != nil {
			return done, claimErr
		}
		defer func() { err = errors.Join(err, unix.Flock(int(parent.Fd()), unix.LOCK_UN), parent.Close()) }()
	}
	if r.o.NewIdentity { // the old key may be the last one that opens some backup
		if _, err = SetAside(registry.SecretsFile(r.dir), "before-restore"); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return done, err
		}
	}
	// If there is an old replica, this is its key too.
	if done.Unlinked, err = placeSecretsKey(r.dir, r.key); err != nil {
		return done, err
	}
	r.hook("after key placed")
	done.Aside, err = replaceWithHook(r.dir, "before-restore", r.hook, func(fresh string) error {
		if credErr := sealCredentials(fresh, r.cipher, r.cred); credErr != nil {
			return credErr
		}
		r.hook("after credentials")
		return saveSoleReplica(fresh, r.id, r.store.Current.Load())
	})
	return done, err
}

// claimVacant removes the vacant directory dir. It returns the parent directory with a lock that
// keeps a second restore out.
func claimVacant(dir string) (*os.File, error) {
	if err := atomicfile.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		return nil, err
	}
	parent, err := os.Open(filepath.Dir(dir))
	if err != nil {
		return nil, err
	}
	if unix.Flock(int(parent.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil || !Vacant(dir) {
		err = fmt.Errorf("%w: another command is creating a database in %s", ErrInUse, dir)
	} else if err = os.Remove(filepath.Join(dir, joinKeyFile)); err == nil || errors.Is(err, fs.ErrNotExist) {
		err = os.Remove(dir) // Vacant is also true of a directory that cannot be read, so no RemoveAll
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, errors.Join(err, parent.Close())
	}
	return parent, nil
}

// Close releases the local replica and the memory of the new one. Further calls do nothing.
func (r *ClusterRestore) Close() (err error) {
	if r.store != nil {
		err = r.store.Shutdown()
	}
	if r.lock != nil {
		err = errors.Join(err, unlockDir(r.lock, r.pid))
	}
	r.store, r.lock = nil, nil
	return err
}
