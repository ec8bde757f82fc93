package clusdb

import "clusd/clusdb/peer"

// CredentialsOf returns the certificate and the key of the replica in dir, which may be open.
func CredentialsOf(dir string) (*peer.Credentials, error) { return loadCredentials(dir) }

// MemberOf returns the ID of the cluster that the database in dir belongs to. It does not open the
// database, so the node may be running.
func MemberOf(dir string) (string, error) {
	cred, err := loadCredentials(dir)
	if err != nil {
		return "", err
	}
	return cred.Cluster, nil
}
