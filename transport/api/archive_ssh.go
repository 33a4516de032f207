package api

import (
	"cmp"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// sshLogin reads the member ssh of a new route; nil without it.
func (b *body) sshLogin() *pb.RsyncEndpoint {
	in := b.within("ssh", "host", "port", "user", "host_key", "key")
	if in == nil {
		return nil
	}
	defer b.take(in)
	login := &pb.RsyncEndpoint{Host: in.required("host"), User: in.required("user"), HostKey: in.required("host_key"), KeyRef: optional.Value(in.text("key"))}
	if port := in.int("port"); port != nil && (*port < 1 || *port > 65535) {
		in.bad("port", "must be 1 to 65535")
	} else {
		login.Port = uint32(optional.Value(port))
	}
	return login
}

func showSSHLogin(m *pb.RsyncEndpoint) *shape.SSHLogin {
	if m == nil {
		return nil
	}
	return &shape.SSHLogin{Host: m.GetHost(), Port: int(cmp.Or(m.GetPort(), 22)), User: m.GetUser(), HostKey: m.GetHostKey(), Key: m.GetKeyRef()}
}
