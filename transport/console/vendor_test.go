package console

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// To update a library, copy its files unchanged from the npm package and change its row.
func TestVendoredFiles(t *testing.T) {
	t.Parallel()
	var known []string
	for _, library := range []struct{ name, files, version, licenceFile, licence, digest string }{
		{"htmx.org", "asset/vendor/h*.js", `version="4.0.1"`, "asset/vendor/htmx.LICENSE", "Zero-Clause BSD",
			"67819886f447a52d8271cd5ea029a4f551527b1d89eb60297b40aa66bfe489f7"},
		{"uplot", "asset/vendor/uPlot.*min.*", "(v1.6.32)", "asset/vendor/uPlot.LICENSE", "MIT License",
			"3c193a43b36c48095cacacbf6beac6ab33ea0d3474cc3ec5f3c6885d8f74b00d"},
		{"lucide-static", "icon/*.svg", "lucide-static v1.94.0", "icon/LICENSE", "ISC License",
			"b06cedb10f2254c7bb937cfdc342fabdfd37a529c9c322f7e8467f1218462415"},
	} {
		var text []byte
		for _, file := range embedded(library.files) {
			text, known = append(text, contentOf(file)...), append(known, file)
		}
		known = append(known, library.licenceFile)
		if !strings.Contains(string(text), library.version) {
			t.Errorf("%s does not say %s", library.name, library.version)
		}
		if !strings.Contains(string(contentOf(library.licenceFile)), library.licence) {
			t.Errorf("%s is not the %s", library.licenceFile, library.licence)
		}
		if digest := fmt.Sprintf("%x", sha256.Sum256(text)); digest != library.digest {
			t.Errorf("the files of %s have the digest %s", library.name, digest)
		}
	}
	for _, file := range embedded("asset/vendor/*", "icon/*") {
		if !slices.Contains(known, file) {
			t.Errorf("%s is of no known library", file)
		}
	}
}
