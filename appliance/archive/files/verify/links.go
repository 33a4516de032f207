package verify

// readAlready reports whether another name of the open file is read in this run, and then lets that reading stand for both.
// The file system says which names are one file, not the caller: a name that should be a hard link and is none is read.
// The pieces of a torrent need the bytes of every name.
func (r *run) readAlready(i int) bool {
	stat := r.result.Files[i].Stat
	if r.content.Torrent != nil || stat.Nlink < 2 || stat.Size != r.content.bytes(i) {
		return false
	}
	stat.Allocated = 0 // changes when the kernel writes back
	first, seen := r.inodes[stat]
	if seen {
		r.sameAs[i] = first
	} else {
		r.inodes[stat] = i
	}
	return seen
}

// shareReadings gives each name what was read of its inode, before it is judged by the digest that it must have.
func (r *run) shareReadings() {
	for i, first := range r.sameAs {
		r.result.Files[i] = r.result.Files[first]
	}
}
