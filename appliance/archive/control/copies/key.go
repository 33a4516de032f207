package copies

import (
	"slices"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
)

const (
	// shortestDigest is the fewest characters that are taken for the beginning of a key or digest.
	shortestDigest = 6
	// shownDigits is how much of a digest the lists print.
	shownDigits = 12
)

// KeySpellings are the ways to write the digests of some content, in lower case: as a key or bare, whole or as lists print them.
func KeySpellings(id *pb.ResourceIdentity) (all []string) {
	for _, k := range [][2]string{{"btih:", id.GetInfohashV1()}, {"btmh:", id.GetInfohashV2()}, {"tree:", id.GetTreeFingerprint()}} {
		if kind, digest := k[0], k[1]; digest != "" {
			short := digest[:min(len(digest), shownDigits)]
			all = append(all, kind+digest, digest, kind+short, short)
		}
	}
	return all
}

// HasKeyPrefix reports whether a text in lower case begins one of the KeySpellings.
func HasKeyPrefix(id *pb.ResourceIdentity, text string) bool {
	return len(text) >= shortestDigest && slices.ContainsFunc(KeySpellings(id), func(key string) bool { return strings.HasPrefix(key, text) })
}
