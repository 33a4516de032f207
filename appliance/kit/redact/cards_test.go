package redact

import (
	"strings"
	"testing"

	"signalbox/appliance/kit/rawjson"
)

func TestACardIsMaskedOnlyIfItIsACardNumber(t *testing.T) {
	r := newTestRedactor(t)
	for value, isSecret := range map[string]bool{
		`"4111111111111111"`:    true,
		`"5555 5555 5555 4444"`: true,
		`378282246310005`:       true,
		`"7002123456789018"`:    true, // of an unknown issuer
		`"4111111111111112"`:    false,
		`18`:                    false,
		`"visa"`:                false,
	} {
		doc, err := rawjson.Parse([]byte(`{"customer_card":` + value + `}`))
		if err != nil {
			t.Fatal(err)
		}
		if r.hides([]byte("customer_card"), doc.Root().Get("customer_card")) != isSecret {
			t.Errorf("%s in JSON: want %t", value, isSecret)
		}
		doc.Release()
		printed := strings.ReplaceAll(value, `"`, `'`)
		for _, got := range []string{r.Repr("{'card': " + printed + "}"), r.Text("charge(card=" + printed + ") failed")} {
			if strings.Contains(got, printed) == isSecret {
				t.Errorf("%s became %s", printed, got)
			}
		}
	}
}
