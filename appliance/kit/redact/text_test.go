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
	`https://p.test/?src=https%3A%2F%2Fh%2Ff%3FX-Amz-Signature%3D«a%252Bb%253D»%26v%3D1&page=2`,
	`GET /?next=%2ff%3ftoken%3d«abc»&key=«d» and ?u=https%3A//h/f%3Fa%3D1%26sig%3D«abc» (Caused by X)`,
	`?src=https%3A%2F%2Fbob%3A«p%2540s%2520s!»%40h%2Ff and ?login=bob%3A«pw»%40h`,
	`?a=https%3A%2F%2Fh%3Fb%3Dhttps%253A%252F%252Fi%253Ftoken%253D«abc»%2526v%253D1`,
	`?src=https%3A%2F%2Fh%3A8443%2Fa%2540b%3Fpage%3D2%26token_count%3D3&to=mailto%3Abob%40h.test&at=12%3A30`,
	`?q=is%3Aopen+bob%40h.test&m=invalid%20token%3A%20signature%20has%20expired&p=password%3DNone 100%3 %zz %25 %`,
	`<a href="https://h/f?v=1&amp;sig=«abc»&amp;se=2">`,
	`https://h/f?rlkey=«abc»&dl=0&tempauth=«v1.abc»&authkey=«!abc»&sortkey=name`,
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
	`Config(user='bob', password='«x»', auth=«('a', 'b')», kdnr=«DE02», n=1)`,
	`OrderedDict([('password', '«x»'), ('n', '1')]) env['TOKEN'] = '«x»'`,
	`[['password', '«x»'], ['n', '1'], ['X-Api-Key', '«y»']] [["token","«z»"]]`,
	`[{'name': 'DB_PASSWORD', 'value': '«a b»'}, {"Key": "token", "Value": "«x»"}] EnvVar(name='API_KEY', value='«x»')`,
	"Invalid key «sk-0123456789abcdef0123456789abcdef», «pi_3Abc_secret_0123456789» and `123456789:«AAExampleExampleExampleExampleExam1»`",
	`BadAuth: password='«a b»' auth=«httpx.BasicAuth('a', 'b')»`,
	`Key (api_key)=«(abc)» already exists`,
	"Authorization: «Digest a=\"b\"»\r\nCookie: «a=b; c=d»\r\nAccept: */*",
	`b'GET /\r\nAuthorization: «Bearer x»\r\npwd=«x»\nHost: h'`,
	`sent Bearer «abc.123» and Basic «Ym9iOnB3eA==»`,
	`wrong password: «swordfish», API key: «abc123» was refused {Password:«secret» Port:1}`,
	`<password>«a b»</password> CREATE USER a PASSWORD '«x»' IDENTIFIED BY '«y»'`,
	`provided: «sk-proj-Abcdefghij0123456789», «eyJhbGci.eyJzdWIi.c2ln»`,
	`url: /services/T01/B02/«abcdefghij0123456789» /api/webhooks/12/«abcdefghij0123456789» /bot12:«abcdefghij0123456789»/send`,
	`SMTPDataError('cannot send https://shop.test/accounts/reset/MQ/«cx4k2p-0f3a9c1d7be24856a1c0d9e8f7b6a5c4»/ to the user')`,
	`https://shop.test/neues-kennwort/NDI/«cx4k2p-0f3a9c1d7be24856a1c0d9e8f7b6a5c4»/ /accounts/password/reset/key/«1-cx4k2p-0f3a9c1d7be24856a1c0»/`,
	`Open https://h/accounts/confirm-email/«MQ:1tAbCd:Zx9-Qw_3rTy7UiOpAsDfGh»/. Or /verify/«ImFAYi5jIg.Z3AbCd.q1w2e3r4t5y6u7i8».`,
	`https://h/#/invite/«3f2a9c1d-7be2-4856-a1c0-d9e8f7b6a5c4»?lang=de https://h/resetPassword?u=7&t=«KsYzQwRtPlMnBvXcGhJk»`,
	`url: /hooks/«x7k2m9q4w8e5r1t6y3u0i9o8p7» /activate/«M2YyYTljMWQtN2JlMi00ODU2LWExYzAtZDllOGY3YjZhNWM0»/«cx4k2p-0f3a9c1d7be24856a1c0»`,
	`next=https%3A%2F%2Fh%2Freset%2FMQ%2F«cx4k2p-0f3a9c1d7be24856a1c0»%2F&a=b`,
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
	`Unexpected token: '<' at position 0; no module sk-learn-contrib-lightning, hf_hub_download_to_cache`,
	`fields ['password', 'email'] [['token', 'user', 'id']] {'name': 'token_count', 'value': '3'} {'name': 'password', 'type': 'str'}`,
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
	`https://api.test/orders/3f2a9c1d-7be2-4856-a1c0-d9e8f7b6a5c4/confirm /reset/ failed for /users/0f3a9c1d7be24856a1c0`,
	`https://login.test/3f2a9c1d-7be2-4856-a1c0-d9e8f7b6a5c4/v2 /password/reset-instructions-sent/ /verify/CheckBillingAddress/2027-01-04T10:00`,
	`/srv/invitations/0f3a9c1d7be24856a1c0.pdf /srv/recovery/backup-2027-01-04`,
	`https://signalbox.test/console/p/login/tasks/celery/3f2a9c1d-7be2-4856-a1c0-d9e8f7b6a5c4`,
}

var unmarked = strings.NewReplacer("«", "", "»", "")

func TestText(t *testing.T) {
	r := newTestRedactor(t, "^kdnr$")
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
		`{"args":["pwd=«a»"],"kwargs":{"n":"pwd=«a»","pwd":"«a»"},"result":["pwd=«a»"],"reason":"pwd=«a»"}`:                 event,
		`{"args":[1],"description":"get('https://u:«a»@h')","task_name":"pwd=a","more":{"pwd":"«a»"}}`:                      event,
		`{"https://a:«b»@c":{"pwd":"«a»"},"argv":["--token","«a»","b"]}`:                                                    r.JSON,
		`{"a":[["pwd","«a»"],["n","b"]],"b":[{"value":"«a»","key":"DB_PASSWORD"},{"key":"n","value":"b"}],"c":["pwd","b"]}`: r.JSON,
		`{"name":"a","session_id":"pwd=a","next_cursor":"pwd=a","kwargs":{"name":"«a»","id":"pwd=«a»"},"error":"pwd=«a»"}`:  r.Envelope,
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
		"urls": "a://b:c/", "labels": "password:", "brackets": "token: {", "escapes": `\`, "quotes": `token':`, "pem": "-----BEGIN ",
		"links": "/reset/a.a=", "encoded": "a%3A%2F%2Fb%3Ac%2F", "percents": "%3D%252525"} {
		text := strings.Repeat(part, 1<<18/len(part))
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(text)))
			for b.Loop() {
				r.Text(text)
			}
		})
	}
}
