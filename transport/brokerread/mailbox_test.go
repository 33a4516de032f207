package brokerread

import (
	"testing"

	"signalbox/appliance/agent/celeryevent"
)

func FuzzControlReply(f *testing.F) {
	f.Add([]byte(`{"body":"eyJ3QHZtIjp7Im9rIjoicG9uZyJ9fQ==","content-type":"application/json","headers":{"ticket":"t"},` +
		`"properties":{"body_encoding":"base64"}}`))
	f.Add([]byte(`{"body":"{\"w@vm\":[{\"args\":[NaN]}]}","content-type":"application/json","headers":{"ticket":7}}`))
	f.Fuzz(func(t *testing.T, message []byte) {
		_, body := readReply(message)
		if answer, ok := readAnswer(body); ok {
			doc, err := celeryevent.ParseJSON(answer.Body)
			if err != nil {
				t.Fatalf("the answer %q is not JSON: %v", answer.Body, err)
			}
			doc.Release()
		}
	})
}
