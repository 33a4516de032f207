# shellcheck shell=bash
# Nobody signs in, so the issuer is never contacted.
serve --server-public-url http://127.0.0.1:7700 --oidc-issuer https://127.0.0.1:7700 --oidc-client-id signalbox --oidc-client-secret unused
signalbox users create ben@example.com --name Ben
