package input

import (
	"strings"
	"testing"
)

func TestSecretsWithLeftovers(t *testing.T) {
	const meant = "hush now"
	for _, typed := range []string{"hush now ", "\thush now", "hush now\r", `"hush now"`, "“hush now”", "\ufeffhush now", "hush\u00a0now",
		"hu\u200bsh now", "hush now # kit", "export KIT_PASSPHRASE='hush now'", "aws_secret_access_key = hush now"} {
		if err := Secret(typed); err == nil || strings.Contains(err.Error(), "hush") || CleanSecret(typed) != meant {
			t.Errorf("%q: %v, cleaned to %q", typed, err, CleanSecret(typed))
		}
	}
	for typed, ok := range map[string]bool{meant: true, "aGVsbG8key=": true, "#1 isn't $5": true, "$x9=Ü": true,
		"# the passphrase": false, "${PASS}": false, "$S3_KEY": false, "hush\x1b[D": false} {
		if err := Secret(typed); (err == nil) != ok {
			t.Errorf("%q: %v", typed, err)
		}
	}
}
