package identity

// CurrentHashes is the cost of a real Identity.
func CurrentHashes(d *Identity) { d.hasher.params = today }

// Cached tells how many agents the cache of keys holds.
func Cached(d *Identity) int {
	d.cache.mu.Lock()
	defer d.cache.mu.Unlock()
	return len(d.cache.byHash)
}
