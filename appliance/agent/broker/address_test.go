package broker

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseURL(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"redis://":                  "redis://localhost:6379/0 :",
		" REDIS://cache:6380/2/\n":  "redis://cache:6380/2 :",
		"valkey://:s3cret@[::1]/1":  "redis://[::1]:6379/1 :s3cret",
		"redis://ro:a%2Fb%zz@cache": "redis://cache:6379/0 ro:a/b%zz",
		"redis://:a/b#c;d@e?f@h/3":  "redis://h:6379/3 :a/b#c;d@e?f",
		"redis://h?password=a@b":    "redis://h:6379/0 :a@b",

		`CELERY_BROKER_URL = "redis://cache/1"`:               "redis://cache:6379/1 :",
		`app.conf.broker_url='amqp://mq',`:                    "amqp://mq:5672// guest:guest",
		`export REDIS_URL=redis://cache?db=4`:                 "redis://cache:6379/4 :",
		`CELERY_BROKER_URL: redis://cache:6379/0`:             "redis://cache:6379/0 :",
		"rediss://:p@h/0?ssl_cert_reqs=CERT_NONE":             "rediss://h:6379/0 :p insecure",
		"rediss://h?ssl_cert_reqs=required&ssl_ca_certs=/a":   "rediss://h:6379/0 :",
		"redis+socket:///run/a@b.sock?virtual_host=2":         "redis+socket:///run/a@b.sock?virtual_host=2 :",
		"unix://:p@/run/redis.sock?db=1":                      "redis+socket:///run/redis.sock?virtual_host=1 :p",
		"pyamqp://guest@localhost//":                          "amqp://localhost:5672// guest:guest",
		"rediss://h?ssl_check_hostname=False":                 "rediss://h:6379/0 : any name",
		"sentinel://:p@a/1;sentinel://:p@b:1/1?master_name=m": "sentinel://a:26379/1 :p of m, sentinel://b:1/1 :p of m",
		"sentinel://a?ssl_cert_reqs=none":                     "sentinel://a:26379/0 : insecure of ",
		"amqps://u:p@mq/%2Fshop":                              "amqps://mq:5671//shop u:p",
		"amqp://u:p@a/v; amqp://u:q@b/v":                      "amqp://a:5672/v u:p, amqp://b:5672/v u:q",

		"":                           "must not be empty",
		"s3cret":                     "must begin with redis://",
		"sqs://key:s3cret@":          "must begin with redis://",
		"sentinel://a;redis://b":     "only Sentinels or none",
		"redis://:s3cret":            "a port from 1 to 65535",
		"redis://h:0":                "a port from 1 to 65535",
		"redis://h/s3cret":           "number of the database",
		"redis://:**@h":              "in place of the password",
		"redis://:s3cret%0D%0A@h":    "without control characters",
		"redis+socket://redis.sock":  "absolute path",
		"redis://a;amqp://b":         "all of Redis or all of RabbitMQ",
		"rediss://h?ssl_certfile=/a": "client certificates",
	} {
		addresses, err := ParseURL(text)
		if err != nil {
			if !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
				t.Errorf("%q: %v, want %s", text, err, want)
			}
			continue
		}
		var got []string
		for _, a := range addresses {
			one := fmt.Sprintf("%v %s:%s%s", a, a.User, a.Password.Reveal(), map[bool]string{true: " insecure"}[a.Insecure])
			if a.AnyName {
				one += " any name"
			}
			if a.Sentinel != nil {
				one += " of " + a.Sentinel.Master
			}
			got = append(got, one)
		}
		if got := strings.Join(got, ", "); got != want {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}
