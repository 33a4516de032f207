package chattest

import (
	"math/rand/v2"
	"strings"
)

var typedPieces = []string{
	`https://x.test/a\.b`, `https://x.test/_a_/b?q=\d+\*`, `http://x.test/a\\b\`, "https://x.test/~a/*", `https://x.test/\(a\)&amp;`,
	`C:\temp\`, `C:\Users\_ann\.ssh`, `\\host\share$\*.log`, `..\..\a b`,
	`^\[\d+\]\s*\.$`, `(a|b)\1\?`, `[^\\]`, `\w+@x\.test`,
	"`a\\.b`", "`C:\\temp\\`", "`https://x.test/\\*`", "``", "`",
	"__init__.py", "~/logs/*.gz", "&amp;", "[a](b)", "# ", "> ", "<a>", "+", "Zoë", "word", `\`, "*", "_", ".",
}

// Typed returns a seed's mix of what users type for programs: addresses, Windows paths, regular expressions and code.
func Typed(seed uint64) string {
	random := rand.New(rand.NewPCG(seed, 0))
	var text strings.Builder
	for range 1 + random.IntN(6) {
		text.WriteString(typedPieces[random.IntN(len(typedPieces))])
		text.WriteString([]string{"", " ", " ", "\n"}[random.IntN(4)])
	}
	return strings.TrimSpace(text.String())
}
