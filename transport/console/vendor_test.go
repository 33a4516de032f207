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
		{"htmx.org", "asset/vendor/h*.js", `version="4.0.2"`, "asset/vendor/htmx.LICENSE", "Zero-Clause BSD",
			"2756d7f8a4c8c19291626ca75f0897e1b23835d25ca8335fbf26220e7b426560"},
		{"uplot", "asset/vendor/uPlot.*min.*", "(v1.6.32)", "asset/vendor/uPlot.LICENSE", "MIT License",
			"3c193a43b36c48095cacacbf6beac6ab33ea0d3474cc3ec5f3c6885d8f74b00d"},
		{"lucide-static", "icon/*.svg", "lucide-static v1.99.0", "icon/LICENSE", "ISC License",
			"c6dddeb0d236a459639bc948e1810c7c713f48c527729438a3ef8c6532186b80"},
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
