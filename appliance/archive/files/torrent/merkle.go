package torrent

import "crypto/sha256"

// merkleRoot reduces hashes of 32 bytes, in place, to the root of the balanced tree over them. Missing leaves up to the
// next power of two are pad, the root of an all-zero subtree of the leaves' height.
func merkleRoot(hashes []byte, pad [32]byte) [32]byte {
	for ; len(hashes) > 32; pad = parent(pad, pad) {
		if len(hashes)%64 != 0 {
			hashes = append(hashes, pad[:]...)
		}
		for i := range len(hashes) / 64 {
			h := sha256.Sum256(hashes[64*i : 64*i+64])
			copy(hashes[32*i:], h[:])
		}
		hashes = hashes[:len(hashes)/2]
	}
	return [32]byte(hashes)
}

// zeroRoot is the root of a tree of leaves all-zero hashes; leaves is a power of two.
func zeroRoot(leaves int64) (h [32]byte) {
	for ; leaves > 1; leaves /= 2 {
		h = parent(h, h)
	}
	return h
}

func parent(a, b [32]byte) [32]byte {
	var pair [64]byte
	copy(pair[:32], a[:])
	copy(pair[32:], b[:])
	return sha256.Sum256(pair[:])
}
