//go:build interop

package e2e

import (
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"runtime"
	"sync"

	"golang.org/x/sys/unix"
)

// flow is one direction of a TCP connection.
type flow struct {
	to    netip.Addr
	ports uint32
}

// flowed counts what a program has sent, without what TCP repeats.
type flowed struct {
	next  uint32 // sequence number
	bytes int64
}

const tcpSYN, tcpACK = 0x02, 0x10

// count needs the network's lock.
func (h *host) count(p packet) {
	if p.tcp == nil {
		return
	}
	key, seq := flow{p.dst, binary.BigEndian.Uint32(p.tcp)}, binary.BigEndian.Uint32(p.tcp[4:])
	if h.flows == nil {
		h.flows = map[flow]*flowed{}
	}
	if h.flows[key] == nil {
		h.flows[key] = &flowed{next: seq}
	}
	f := h.flows[key]
	if p.tcp[13]&tcpSYN != 0 {
		f.next = seq + 1
	} else if more := int32(seq + uint32(len(p.tcp)-int(p.tcp[12]>>4)*4) - f.next); p.payload && more > 0 {
		f.next, f.bytes = f.next+uint32(more), f.bytes+int64(more)
	}
}

// sentTo is how many bytes the host's programs have sent to the other by TCP.
func (h *host) sentTo(other *host) (bytes int64) {
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	for key, f := range h.flows {
		if key.to == other.addr {
			bytes += f.bytes
		}
	}
	return bytes
}

// firewall lets nobody connect to the host but on this port; 0: on none. What the host begins itself goes on.
func (h *host) firewall(open uint16) {
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	h.refuses = func(port uint16) bool { return port != open }
}

// shuts needs the network's lock.
func (h *host) shuts(p packet) bool {
	return h.refuses != nil && p.tcp != nil && p.tcp[13]&(tcpSYN|tcpACK) == tcpSYN && h.refuses(binary.BigEndian.Uint16(p.tcp[2:]))
}

// within makes the sockets that do opens those of the host's namespace.
func (h *host) within(do func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		back, err := unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			done <- err
			return
		}
		defer unix.Close(back)
		there, err := unix.Open("/run/netns/"+h.name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err == nil {
			defer unix.Close(there)
			if err = unix.Setns(there, unix.CLONE_NEWNET); err == nil {
				err = do()
			}
		}
		// A thread that ended would signal the children that it once started with Pdeathsig.
		if unix.Setns(back, unix.CLONE_NEWNET) == nil {
			runtime.UnlockOSThread()
		}
		done <- err
	}()
	return <-done
}

// listen listens on a port of the host's address.
func (h *host) listen(port uint16) (l net.Listener) {
	h.n.t.Helper()
	if err := h.within(func() (err error) {
		l, err = net.Listen("tcp", netip.AddrPortFrom(h.current(), port).String())
		return err
	}); err != nil {
		h.n.t.Fatal(err)
	}
	return l
}

// forward passes what comes to the listener on to the same loopback address in the host's namespace, until the test ends.
func (h *host) forward(l net.Listener) {
	var group sync.WaitGroup
	h.n.t.Cleanup(func() {
		_ = l.Close()
		group.Wait()
	})
	group.Go(func() {
		for {
			here, err := l.Accept()
			if err != nil {
				return
			}
			var there net.Conn
			if h.within(func() (err error) { there, err = net.Dial("tcp", l.Addr().String()); return err }) != nil {
				_ = here.Close()
				continue
			}
			for _, pair := range [][2]net.Conn{{here, there}, {there, here}} {
				go func() {
					_, _ = io.Copy(pair[0], pair[1])
					_ = pair[0].Close()
				}()
			}
		}
	})
}
