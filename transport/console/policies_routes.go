package console

import (
	"cmp"
	"net/http"

	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// createPolicyRoutes returns a sentence, followed by a space, about the first route that does not work or else about the new ones.
func (v *visit) createPolicyRoutes(id string) (said string, err error) {
	var got shape.PolicyRoutes
	if err := v.call(http.MethodPost, path("archive", "policies", id, "routes"), nil, &got); err != nil {
		return "", err
	}
	created := 0
	for _, r := range got.Routes {
		switch {
		case r.Route == nil:
			return "No route to " + r.Target.Name + " could be created: " + optional.Value(r.Error) + ". ", nil
		case !r.Route.Ready:
			return "Route " + r.Route.Name + " is not ready; its page says why. ", nil
		case r.Created:
			created++
		}
	}
	if got.Undecided {
		return "Several machines could take the copies: edit the policy and choose. ", nil
	}
	if created > 0 {
		said = "Created and tested " + count(created, "route") + ". "
	}
	return said, nil
}

func policyRoutesAction(v *visit) (*page, error) {
	said, err := v.createPolicyRoutes(v.PathValue("id"))
	return done(v.url("policies", v.PathValue("id")), cmp.Or(said, "No route is missing.")), err
}
