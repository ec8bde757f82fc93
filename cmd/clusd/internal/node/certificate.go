package node

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/tick"
	"clusd/cmd/clusd/internal/config"
	"clusd/internal/host/condition"
	"clusd/internal/host/tlscert"
)

const (
	certificateSecret       = "http certificate"
	certificateInterval     = time.Second // between two looks at the database
	certificateMaxAge       = time.Hour   // of a check, while the database does not change
	certificateWriteTimeout = 5 * time.Second
)

// clusterCertificate is the self-signed certificate that all nodes present for the HTTP API, so that
// a browser sees the same one after the cluster's address has moved. It is a secret in the database,
// and each node adds its own names.
type clusterCertificate struct {
	c    *config.Config
	db   *clusdb.DB
	log  zerolog.Logger
	cert atomic.Pointer[tls.Certificate] // nil until the cluster has one

	mu      sync.Mutex // guards the following; held during refresh
	sealed  []byte     // the PEM of cert
	index   uint64     // of the database at the last successful check
	checked time.Time
	problem string // the last error
}

// run follows the database until ctx ends.
func (s *clusterCertificate) run(ctx context.Context) {
	again := tick.New(certificateInterval)
	defer again.Stop()
	for {
		s.refresh(ctx)
		select {
		case <-ctx.Done():
			return
		case <-again.C:
		}
	}
}

// refresh loads the certificate, and replaces it if it lacks a name, is not yet valid, or is about
// to expire.
func (s *clusterCertificate) refresh(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	index := s.db.Applied()
	if index == s.index && time.Since(s.checked) < certificateMaxAge && s.covers(nil) {
		return
	}
	err := s.load()
	names := s.names()
	if !s.covers(names) {
		if s.db.State() != clusdb.StateReadWrite {
			return
		}
		if err = s.extend(ctx, names); err == nil {
			err = s.load()
		}
	}
	s.db.Conditions().Report(condition.Spec{Text: "the HTTPS certificate cannot be updated", Expires: 2 * certificateWriteTimeout, Delay: 3 * certificateWriteTimeout}, err)
	switch {
	case err == nil:
		s.index, s.checked, s.problem = index, time.Now(), ""
	case err.Error() != s.problem && ctx.Err() == nil && !errors.Is(err, clusdb.ErrNotReady):
		s.problem = err.Error()
		s.log.Warn().Err(err).Msg("failed to update the cluster's TLS certificate, trying again")
	}
}

func (s *clusterCertificate) covers(names []string) bool {
	cert := s.cert.Load()
	return cert != nil && tlscert.Covers(cert, names, s.now())
}

// now returns the time by which the certificate is checked and dated. The certificate keeps its
// dates while the clocks disagree, or the nodes would replace it in turns. For the same reason its
// dates do not go back while a node of an older release follows its own clock.
func (s *clusterCertificate) now() time.Time {
	now, disputed := s.db.AgreedNow()
	cert := s.cert.Load()
	if cert == nil {
		return now
	}
	if issued := tlscert.Issued(cert); disputed != nil || now.Before(issued) && !s.db.AllKnow(registry.MachineVersion) {
		return issued
	}
	return now
}

// names returns the names of this node and the cluster, with the cluster's name first.
func (s *clusterCertificate) names() []string {
	names := certificateNames(s.c, s.db)
	var cluster string
	_ = s.db.Local(func(tx *registry.Tx) (err error) { cluster, err = schema.ClusterName(tx); return err })
	if i := slices.Index(names, cluster); i > 0 {
		names[0], names[i] = names[i], names[0]
	}
	return names
}

func (s *clusterCertificate) load() error {
	var data []byte
	err := s.db.Local(func(tx *registry.Tx) (err error) { data, err = tx.Secret(certificateSecret); return err })
	if err != nil || data == nil || bytes.Equal(data, s.sealed) {
		return err
	}
	cert, err := tlscert.ParseShared(data)
	if err != nil {
		return err
	}
	err = tlscert.WriteCertificate(s.c.ClusterCertificateFile(), cert)
	if s.cert.Store(cert); err == nil {
		s.sealed = data
	}
	return err
}

func (s *clusterCertificate) extend(ctx context.Context, names []string) error {
	ctx, cancel := context.WithTimeout(ctx, certificateWriteTimeout)
	defer cancel()
	return s.db.Update(ctx, registry.Who{}, func(tx *registry.Tx) error {
		old, err := tx.Secret(certificateSecret)
		if err != nil {
			return err
		}
		data, err := tlscert.Extend(old, names, s.now())
		if err != nil || bytes.Equal(data, old) {
			return err
		}
		return tx.SetSecret(certificateSecret, data)
	})
}
