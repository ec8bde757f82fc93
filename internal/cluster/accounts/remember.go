package accounts

// Remember reads the accounts from the local replica. A database that stops by itself, as after an
// eviction, can no longer be read when it is detached.
func (d *Directory) Remember() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.refresh()
}
