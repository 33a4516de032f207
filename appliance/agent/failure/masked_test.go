package failure

import (
	"strings"
	"testing"

	"signalbox/appliance/kit/redact"
)

// Groups that were stored before texts were masked must go on matching, wherever an agent cuts the traceback.
func TestMaskingKeepsFingerprints(t *testing.T) {
	var r redact.Redactor
	const message = `Password: {'token': 'hunter2', 'url': 'https://a:hunter2@h'} pwd='hunter2`
	const single = header + "\n  File \"/srv/token=1/auth.py\", line 3, in password\n    login(password=\"hunter2\")\n" +
		"  File \"/srv/app/secret.py\", line 9, in token\n    get('https://h/?token=hunter2')\n" + message + "\n"
	for _, whole := range []string{single, single + "\n" + chainCause + "\n\n" + plain, TaskGroup("f "+message, "g OSError: pwd=hunter2")} {
		if strings.Contains(r.Text(whole), "hunter2") {
			t.Errorf("not masked: %s", r.Text(whole))
		}
		for n := range len(whole) + 1 {
			for _, mark := range []string{"", "\n[... traceback truncated ...]", "…[truncated]", "[... 9 more bytes truncated]"} {
				text := whole[:n] + mark
				for exception, traceback := range map[string]string{message: text, text: ""} {
					id, coarse := identities("celery", "a", exception, traceback)
					masked, maskedCoarse := identities("celery", "a", r.Text(exception), r.Text(traceback))
					if id.Fingerprint != masked.Fingerprint || coarse.Fingerprint != maskedCoarse.Fingerprint {
						t.Fatalf("%+v became %+v:\n%s", id, masked, r.Text(text))
					}
				}
			}
		}
	}
}
