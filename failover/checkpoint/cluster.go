package checkpoint

import "clusd/resmon/types"

var _ types.ClusterUser = (*Monitor)(nil)

// UseCluster passes the cluster to the wrapped monitor, for the agents of clones.
func (m *Monitor) UseCluster(c types.Cluster) {
	if user, ok := m.Monitor.(types.ClusterUser); ok {
		user.UseCluster(c)
	}
}
