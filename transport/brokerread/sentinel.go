package brokerread

import (
	"context"
	"fmt"
	"net"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/agent/broker"
)

const (
	errSentinelLogin refusal = "refuses the login of the Sentinel: check sentinel_username and sentinel_password in the URL"
	errNotSentinel   refusal = "is no Sentinel, or does not let the user list its masters"
)

// findMaster asks a Sentinel for the address of its present master.
func findMaster(ctx context.Context, conn net.Conn, s *broker.Sentinel) (host string, err error) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	sentinel := redis.NewConn(newLimitedConn(conn), 0, 0)
	var masters []any
	err = logIn(sentinel, s.User, s.Password)
	if _, refused := errorCode(err); refused {
		return "", errSentinelLogin
	}
	if err == nil {
		masters, err = redis.Values(sentinel.Do("SENTINEL", "MASTERS"))
	}
	switch code, refused := errorCode(err); {
	case code == "NOAUTH":
		return "", errSentinelLogin
	case refused:
		return "", errNotSentinel
	case err != nil:
		return "", err
	}
	return chooseMaster(masters, s.Master)
}

// chooseMaster takes the master with the name, or without a name the only one.
func chooseMaster(masters []any, name string) (host string, err error) {
	if name == "" && len(masters) > 1 {
		return "", refusal(fmt.Sprintf("monitors %d masters: add ?master_name=NAME to the URL", len(masters)))
	}
	for _, reply := range masters {
		m, err := redis.StringMap(reply, nil)
		if err != nil {
			return "", errNotSentinel
		}
		if name == "" || m["name"] == name {
			return net.JoinHostPort(m["ip"], m["port"]), nil
		}
	}
	if name == "" {
		return "", refusal("monitors no master")
	}
	return "", refusal("monitors no master with the URL's master_name")
}

// askAnySentinel returns the present master as the first Sentinel that responds knows it; "" if none does.
func (r *reader) askAnySentinel(ctx context.Context) (master string) {
	for _, a := range r.settings.Addresses {
		if master = r.askSentinel(ctx, a); master != "" {
			break
		}
	}
	return master
}

func (r *reader) askSentinel(ctx context.Context, a broker.Address) (master string) {
	ctx, cancel := context.WithTimeout(ctx, broker.Interval/2)
	defer cancel()
	conn, err := (&reader{settings: r.settings, address: a}).dial(ctx, a.Host)
	if err == nil {
		master, _ = findMaster(ctx, conn, a.Sentinel)
	}
	return master
}
