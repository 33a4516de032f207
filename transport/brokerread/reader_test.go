package brokerread

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/appliancetest/testkit"
)

// Whatever listens at the address, the error is in our own words, and the process survives.
func TestOtherPeers(t *testing.T) {
	t.Parallel()
	const tryTLS = ": if your application uses TLS (broker_use_ssl), begin the URL with "
	for _, c := range []struct{ scheme, reply, want string }{
		{"redis", "HTTP/1.1 400 Bad Request\r\n\r\n", "does not speak the Redis protocol there" + tryTLS + "rediss://"},
		{"redis", "$2000000000\r\n", "sends more data than is read"},
		{"redis", "*99999999999999\r\n", "does not speak the Redis protocol there" + tryTLS + "rediss://"},
		{"redis", strings.Repeat("*1\r\n", 200000), "sends more data than is read"},
		{"redis", "-WRONGPASS s3cret is wrong\r\n", "refuses the user name or password"},
		{"redis", "+OK\r\n-ERR something private\r\n", "refuses a read command"},
		{"redis", "+OK\r\n-LOADING wait\r\n", "is loading its data"},
		{"rediss", "-ERR this is no TLS\r\n", "does not speak TLS there"},
		{"amqp", "HTTP/1.1 400 Bad Request\r\n\r\n", "does not speak AMQP there" + tryTLS + "amqps://"},
		{"sentinel", "-ERR unknown command s3cret\r\n", "is no Sentinel, or does not let the user list its masters"},
		{"sentinel", "-NOAUTH s3cret\r\n", string(errSentinelLogin)},
		{"sentinel", "*0\r\n", "monitors no master"},
		{"sentinel", "*2\r\n*0\r\n*0\r\n", "monitors 2 masters: add ?master_name=NAME to the URL"},
		{"sentinel", "$2000000000\r\n", "sends more data than is read"},
		{"sentinel", "", "could not be reached"},
		{"redis", "", "could not be reached"}, // silent until the read is cancelled
		{"amqp", "", "could not be reached"},
	} {
		listener := testkit.Must(net.Listen("tcp", "127.0.0.1:0"))
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			defer conn.Close()
			if _, _ = conn.Read(make([]byte, 1)); c.reply == "" {
				cancel()
			}
			_, _ = io.WriteString(conn, c.reply)
			_, _ = io.Copy(io.Discard, conn)
		}()
		r := Open(broker.Settings{Engine: broker.Celery, Addresses: testkit.Must(broker.ParseURL(c.scheme + "://:s3cret@" + listener.Addr().String()))})
		if got := r.Read(ctx, []string{"mail"}); got.Error != c.want || got.Counts != nil {
			t.Errorf("%s, %.30q: %+v, want %s", c.scheme, c.reply, got, c.want)
		}
		r.Close()
		cancel()
		listener.Close()
	}
}

func TestAStoredListOfRedisServersIsNotRead(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := broker.Settings{Engine: broker.Celery, Addresses: testkit.Must(broker.ParseURL("unix://" + dir + "/a;unix://" + dir + "/b"))}
	_, err := Subscribe(t.Context(), s)
	if got := Open(s).Read(t.Context(), nil).Error; got != broker.SeveralRedis || err == nil || err.Error() != got {
		t.Errorf("reading: %q; subscribing: %v", got, err)
	}
}

func TestSeparatorOf(t *testing.T) {
	t.Parallel()
	for binding, want := range map[string]string{"mail\x06\x16\x06\x16mail": usualSeparator, "mail::mail": ":", "mail/-/-mail": "/-",
		"key::other": ":", "key|^a$|other": usualSeparator, "mail": usualSeparator} {
		if got := separatorOf(binding, "mail"); got != want {
			t.Errorf("%q: %q, want %q", binding, got, want)
		}
	}
}

func TestOddQueueNamesAreReported(t *testing.T) {
	t.Parallel()
	names, warnings := firstQueues(map[string]bool{"mail": true, "caf\xe9": true})
	if len(names) != 1 || len(warnings) != 1 || !strings.HasPrefix(warnings[0], "1 queue is not counted") {
		t.Errorf("%q, %q", names, warnings)
	}
}
