package sniff

import (
	"path"
	"strings"
)

// WithoutSuffixes gives "cv.pdf" and "cv" for "cv.pdf.locked".
func WithoutSuffixes(name string) (list []string) {
	for shorter := WithoutExtension(name); shorter != name; shorter = WithoutExtension(name) {
		list, name = append(list, shorter), shorter
	}
	return list
}

// WithoutExtension gives "cv" for "cv.pdf".
func WithoutExtension(name string) string {
	if path.Ext(name) == path.Base(name) { // such as .bashrc
		return name
	}
	return strings.TrimSuffix(name, path.Ext(name))
}

// IsCompressed goes by the name, since a compressed file may look random, and a very small one grows.
func IsCompressed(name string) bool {
	switch strings.ToLower(path.Ext(name)) {
	case ".gz", ".bz2", ".xz", ".zst", ".lz4", ".br", ".zip", ".7z":
		return true
	}
	return false
}
