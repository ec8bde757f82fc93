package host

// InMaintenance reports whether the resource is in maintenance mode. A type that restarts its
// programs by itself must not do so then.
func (r *resource) InMaintenance() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.spec.Maintenance
}
