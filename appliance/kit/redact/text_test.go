package redact

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"signalbox/appliance/kit/rawjson"
)

const frame = "Traceback (most recent call last):\n  File \"/srv/auth/token=1/tasks.py\", line 3, in refresh_token\n    "

// examples have their secrets between « and ». All else must stay.
var examples = []string{
	`401 Client Error: Unauthorized for url: https://api.test/v1?page=2&api_key=«s3cr3t»&q=a`,
	`Max retries exceeded with url: /maps?key=«abc»&X-Amz-Signature=«0f» (Caused by X)`,
	`HTTPError('for url: https://api.test/?token=«abc»')`,
	`cannot reach https://bob:«hunter2»@intranet:8443/a@b`,
	`redis://:«p@ss»@cache:6379/0 and postgresql+psycopg2://app:«a/b#c»@db/app`,
	`smtp://bob@mail.test:«pw»@smtp/`,
	`https://«0123456789abcdef0123456789»@sentry.test/1`,
	`cut: amqp://app:«hunt…»`,
	`login bob:«pw»@db failed, root:«p@ss»@tcp(db:3306)/app`,
	`Command '['mysqldump', '--password=«two words»', 'app']' returned non-zero exit status 2.`,
	`Command '['tool', '--api-key', '«abc»', '--token', '--fast']' died`,
	`CalledProcessError(2, ['mysql', '-p«hunter2»', 'app'])`,
	`Command 'tool --password=«abc»' and 'tool --token «abc» -v' and curl -u «a:b» x`,
	`invalid dsn: host=db user=app password=«a)b,c;d&&e'f» dbname=app`,
	`Server=db;UID=sa;PWD=«{a;b c}»;AccountKey=«ab+/==»;Encrypt=yes`,
	`PGPASSWORD='«a b»' psql, spring.db.password = «x»`,
	`{'user': 'bob', 'password': '«a\'b»', 'cvv': «123», b'X-Api-Key': b'«k»', 'n': 1}`,
	`{"credentials": «{"a": ["}"]}», "password hash": "«x»", "ok": true}`,
	`ValueError('{\'password\': \'«a\\\'b»\', \'n\': 1}') "{\"token\":\"«x»\"}"`,
	`{'password': '«cut here»[... 12 more bytes truncated]`,
	`Config(user='bob', password='«x»', auth=«('a', 'b')», iban=«DE02», n=1)`,
	`OrderedDict([('password', '«x»'), ('n', '1')]) env['TOKEN'] = '«x»'`,
	`BadAuth: password='«a b»' auth=«httpx.BasicAuth('a', 'b')»`,
	`Key (api_key)=«(abc)» already exists`,
	"Authorization: «Digest a=\"b\"»\r\nCookie: «a=b; c=d»\r\nAccept: */*",
	`b'GET /\r\nAuthorization: «Bearer x»\r\npwd=«x»\nHost: h'`,
	`sent Bearer «abc.123» and Basic «Ym9iOnB3eA==»`,
	`wrong password: «swordfish», API key: «abc123» was refused {Password:«secret» Port:1}`,
	`<password>«a b»</password> CREATE USER a PASSWORD '«x»' IDENTIFIED BY '«y»'`,
	`provided: «sk-proj-Abcdefghij0123456789», «eyJhbGci.eyJzdWIi.c2ln»`,
	`url: /services/T01/B02/«abcdefghij0123456789» /api/webhooks/12/«abcdefghij0123456789» /bot12:«abcdefghij0123456789»/send`,
	"-----BEGIN RSA PRIVATE KEY-----\n«MIIE+/»\n«AB==»\n-----END RSA PRIVATE KEY-----\nValueError",
	`'-----BEGIN PRIVATE KEY-----«\nMIIE\n»-----END PRIVATE KEY-----'`,
	frame + `connect("https://h/?token=«abc»", password="«x»", token=token)` + "\nE: token=«abc»\n",

	frame + "token = fetch(user, password=password, auth=(a, b))\n            ^^^^^^\nKeyError: 'password'",
	frame + `get(f"https://{user}:{pw}@h/?api_key={key}", "token=" + t, {"Authorization": f"Bearer {t}", "secret": s})`,
	frame + `if not token: raise Missing(token)`,
	`jwt.InvalidToken: Signature has expired`,
	`InvalidPassword: password authentication failed for user "app"`,
	`Access denied for user 'app'@'db' (using password: YES)`,
	`invalid token: expired`,
	`cannot refresh token: [Errno 111] refused; token: 401 Unauthorized; token: ConnectionError('x')`,
	`login() missing 2 required positional arguments: 'password' and 'token'`,
	`open /run/secrets/token: permission-denied, Failed to resolve 'auth': no such host`,
	`http://auth:8000/users/a@b auth:8000 http://[::1]:80/ ssh://git@host:repo /reset/<token>/`,
	`mailto:bob@mail.test worker:w1@host app:v1@sha256:0f celery@host`,
	`{'password': None, 'token': '', 'max_tokens': 5, 'token_type': 'Bearer'} key=user:1 password=***`,
	`WHERE token = %(token_1)s AND password = $1`,
	`--password is required; use --token-file /etc/t or --no-password app; ssh -p 22`,
	`Basic authentication failed: Bearer realm="api"`,
	`task app.refresh_token: 3rd failure`,
}

var unmarked = strings.NewReplacer("«", "", "»", "")

func TestText(t *testing.T) {
	r := newTestRedactor(t, "^iban$")
	for _, example := range examples {
		want := regexp.MustCompile(`«.*?»`).ReplaceAllString(example, Mask)
		for _, in := range []string{unmarked.Replace(example), want} { // stored text is masked again when it leaves
			got := r.Text(in)
			if got != want {
				t.Errorf("\n  in %s\n got %s\nwant %s", in, got, want)
			}
		}
	}
}

func TestWhatIsMaskedWhere(t *testing.T) {
	r := newTestRedactor(t, "^name$")
	event := func(v rawjson.Value) string {
		out, _ := r.AppendEvent(nil, v)
		return string(out)
	}
	for example, mask := range map[string]func(rawjson.Value) string{
		`{"args":["pwd=a"],"kwargs":{"result":"pwd=a","pwd":"«a»"},"result":["pwd=«a»"],"reason":"pwd=«a»"}`:               event,
		`{"https://a:«b»@c":{"pwd":"«a»"},"argv":["--token","«a»","b"]}`:                                                   r.JSON,
		`{"name":"a","session_id":"pwd=a","next_cursor":"pwd=a","kwargs":{"name":"«a»","id":"pwd=«a»"},"error":"pwd=«a»"}`: r.Envelope,
	} {
		doc, err := rawjson.Parse([]byte(unmarked.Replace(example)))
		if err != nil {
			t.Fatal(err)
		}
		got := mask(doc.Root())
		if got != regexp.MustCompile(`«.*?»`).ReplaceAllString(example, Mask) {
			t.Errorf("%s\ngot %s", example, got)
		}
	}
}

// FuzzText: lines and encoding survive, and no text hides the secret on the line after it.
func FuzzText(f *testing.F) {
	for _, example := range examples {
		f.Add(unmarked.Replace(example))
	}
	r := newTestRedactor(f)
	f.Fuzz(func(t *testing.T, text string) {
		got := r.Text(text)
		if strings.Count(got, "\n") != strings.Count(text, "\n") || utf8.ValidString(text) && !utf8.ValidString(got) {
			t.Errorf("%q became %q", text, got)
		}
		got = r.Text(text + "\nE: password=hunter2")
		if !strings.HasSuffix(got, "\nE: password="+Mask) {
			t.Errorf("after %q: %q", text, got)
		}
	})
}

// BenchmarkText has a traceback, and repetitions that would make a backtracking scanner quadratic.
func BenchmarkText(b *testing.B) {
	r := newTestRedactor(b)
	for name, part := range map[string]string{"traceback": frame + "result = self.run(order, retries=3)\n", "dict": "{'status': 'sent', 'n': 12}, ",
		"urls": "a://b:c/", "labels": "password:", "brackets": "token: {", "escapes": `\`, "quotes": `token':`, "pem": "-----BEGIN "} {
		text := strings.Repeat(part, 1<<18/len(part))
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(text)))
			for b.Loop() {
				r.Text(text)
			}
		})
	}
}
