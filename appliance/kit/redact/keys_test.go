package redact

import (
	"strings"
	"testing"

	"signalbox/appliance/kit/rawjson"
)

func newTestRedactor(t testing.TB, extra ...string) *Redactor {
	t.Helper()
	r, err := New(extra)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestRedactKeys(t *testing.T) {
	r := newTestRedactor(t, "internal_.*", "^kdnr$")
	for key, want := range map[string]bool{
		"password": true, "PASSWORD": true, "db_password": true, "dbPassword": true, "passwd": true, "pass": true,
		"api_key": true, "api-key": true, "apiKey": true, "X-API-Key": true, "secret": true, "client_secret": true,
		"token": true, "accessToken": true, "authorization": true, "auth": true, "x-auth": true, "Cookie": true,
		"credentials": true, "private key": true, "ssn": true, "internal_note": true, "KDNR": true,
		"author": false, "authority": false, "className": false, "passenger": false, "bypass": false, "task_name": false,
		"queue": false, "worker": false, "args": false, "kwargs": false, "result": false, "exception": false,
		"traceback": false, "runtime_ms": false, "retry_count": false, "priority": false, "parent_task_id": false,
		"auth_failure_streak": false, "token_count": false, "tokenCount": false, "secretary": false, "secretary_name": false,
		"tokenizer": false, "max_tokens": false, "auth_method": false, "password_changed_at": false, "token_expires_in": false,
		"PGPASSWORD": true, "secretkey": true, "secretary_password": true, "count_token": true, "tokens": true, "token_account": true,
		"tokens_by_type": true, "api_key_at": true, "password_reset_url": true, "password_hash": true, "auth_header": true,
		"social_security_number": true, "internal_token_count": true, "tokenization_key": true, "tokenizerKey": true,
		"key": false, "compassion": false, "kdnrs": false, "": false,
	} {
		for range 2 { // the second time from the cache
			if got := r.verdict([]byte(key)).secret; got != want {
				t.Errorf("%q: %v, want %v", key, got, want)
			}
		}
	}
	if !r.verdict([]byte(strings.Repeat("a", 200) + "_password")).secret {
		t.Error("a long key escapes")
	}
}

func TestRedactKeepsOtherBytes(t *testing.T) {
	r := newTestRedactor(t)
	for in, want := range map[string]string{
		`{"a": 1.50, "kwargs": {"password" : "x", "n":[{"token":{"deep":[1]}}, 2]}}`: `{"a": 1.50, "kwargs": {"password" : "[REDACTED]", "n":[{"token":"[REDACTED]"}, 2]}}`,
		`{"\u0070assword":null}`: `{"\u0070assword":"[REDACTED]"}`,
		`{"credentials_required":{"smtp":"x"},"input_tokens":[["x"]]}`: `{"credentials_required":"[REDACTED]","input_tokens":"[REDACTED]"}`,
		`{"token_usage":{"total":7},"secretary":{"name":"x"}}`:         `{"token_usage":{"total":7},"secretary":{"name":"x"}}`,
		`{"a": [1 , 2]}`: `{"a": [1 , 2]}`,
	} {
		doc, err := rawjson.Parse([]byte(in))
		if err != nil {
			t.Fatal(err)
		}
		if got := r.JSON(doc.Root()); got != want {
			t.Errorf("%s\n got %s\nwant %s", in, got, want)
		}
	}
}

func TestRedactorReportsEveryBadPattern(t *testing.T) {
	_, err := New([]string{"ok", "(", "["})
	if err == nil || !strings.Contains(err.Error(), "pattern 2") || !strings.Contains(err.Error(), "pattern 3") {
		t.Errorf("got %v", err)
	}
}

// FuzzRedact: nothing below a secret key survives, and the result stays valid.
func FuzzRedact(f *testing.F) {
	f.Add([]byte(`{"password":"leak","b":[{"api_key":["leak"]}],"c":"leak"}`))
	f.Add([]byte(`{"\u0074oken":{"x":1},"token":2}`))
	r := newTestRedactor(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		doc, err := rawjson.Parse(b)
		if err != nil {
			return
		}
		out, err := rawjson.Parse([]byte(r.JSON(doc.Root())))
		if err != nil {
			t.Fatalf("redacted form is malformed: %v", err)
		}
		var check func(v rawjson.Value)
		check = func(v rawjson.Value) {
			for key, m := range v.EachRawMember() {
				if r.verdict(key).secret && string(m.Raw()) != maskLiteral {
					t.Errorf("%s survives under %q", m.Raw(), key)
				}
				check(m)
			}
			for _, m := range v.Each() {
				check(m)
			}
		}
		check(out.Root())
	})
}
