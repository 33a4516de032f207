package api

import (
	"signalbox/appliance/access"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/ops/mastersecret"
	"signalbox/transport/api/shape"
)

// secretRoutes are kept to the admin socket, which works under any master secret.
func secretRoutes() []route {
	return section{title: "Server", where: everywhere, resource: "home", readers: access.Admin, writers: access.Admin}.of(
		route{at: "POST /secret/check", id: "checkMasterSecret", op: noInput[shape.MasterSecret]((*API).checkMasterSecret), local: true,
			about: "Compare the master secret with the database, and list what depends on a secret that the server does not have."},
		route{at: "POST /secret/accept-loss", id: "acceptSecretLoss", op: noInput[shape.MasterSecret]((*API).acceptSecretLoss), local: true,
			about: "Accept that the database's master secret or a previous one is lost, and go on without it. 409 if there is no loss to accept."},
	)
}

func (a *API) checkMasterSecret(c *call) (shape.MasterSecret, error) {
	s, err := a.MasterSecret.Status(c.Context())
	return MasterSecretOf(s), err
}

func (a *API) acceptSecretLoss(c *call) (shape.MasterSecret, error) {
	s, err := a.MasterSecret.AcceptLoss(c.Context(), c.who)
	return MasterSecretOf(s), err
}

// MasterSecretOf is a comparison as the API shows it.
func MasterSecretOf(s mastersecret.Status) shape.MasterSecret {
	out := shape.MasterSecret{Matches: s.Matches, Fingerprint: s.Current, DatabaseFingerprint: s.Expected, Lost: []shape.LostCredential{}}
	for _, i := range s.Lost {
		out.Lost = append(out.Lost, shape.LostCredential{Kind: string(i.Kind), Project: optional.Of(i.Project), Name: i.Name,
			Remedy: i.Kind.Remedy(), Accepted: i.Accepted})
	}
	return out
}
