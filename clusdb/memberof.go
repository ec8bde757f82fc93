package clusdb

// MemberOf returns the ID of the cluster that the database in dir belongs to. It does not open the
// database, so the node may be running.
func MemberOf(dir string) (string, error) {
	cred, err := loadCredentials(dir)
	if err != nil {
		return "", err
	}
	return cred.Cluster, nil
}
