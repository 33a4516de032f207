package e2e

import (
	"strings"
)

// program is a text file of about 400 bytes.
func program(name, indent string) string {
	return "// " + name + "\n" + strings.Repeat(indent+"total = add(total, 1);\n", 16)
}
