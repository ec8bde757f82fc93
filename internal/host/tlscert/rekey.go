package tlscert

// Rekey returns a shared certificate with the names and the dates of old, and a new key.
func Rekey(old []byte) ([]byte, error) {
	cert, err := ParseShared(old)
	if err != nil {
		return nil, err
	}
	return Extend(nil, withNamesOf(cert.Leaf, []string{cert.Leaf.Subject.CommonName}), Issued(cert))
}
