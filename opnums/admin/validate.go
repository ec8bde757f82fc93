package admin

import (
	"context"

	"clusd/internal/api/health"
	"clusd/internal/api/report"
	"clusd/opnums/win32"
)

// clusterValidator is an Engine that can validate the cluster.
type clusterValidator interface {
	ValidateCluster(ctx context.Context, now *health.Snapshot) (*report.Report, error)
}

// Validate checks all nodes and returns the report. It changes nothing, but requires LevelAll,
// because it makes the nodes work and reveals their files. The error is ERROR_BUSY while another
// validation runs.
func (s *Session) Validate() (*report.Report, error) {
	if err := s.requireAll(); err != nil {
		return nil, err
	}
	v, ok := s.engine.(clusterValidator)
	if !ok {
		return nil, win32.ErrNotSupported
	}
	now, err := s.Health()
	if err != nil {
		return nil, err
	}
	return v.ValidateCluster(s.ctx, &now)
}
