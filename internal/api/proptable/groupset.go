package proptable

// SetOverride returns the newer property of a group set that overrides the named one if it is
// stored, or "".
func SetOverride(name string) string {
	return map[string]string{"StartupSetting": "ReadySetting", "StartupCount": "ReadyCount"}[name]
}
