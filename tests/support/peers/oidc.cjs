// Runs oauth2-mock-server on loopback until standard input closes, and adds what it lacks: it checks the client's
// secret or assertion.
//
// usage: node oidc.cjs SECRET FOLDER
// Reads server.pem and ca.pem in FOLDER, and writes the keys that may sign assertions there: RS256.pem, whose passphrase
// is SECRET, and ES256.pem. Then prints its ports for HTTP, HTTPS, and HTTPS with client certificates.
//
//   POST /token?aud=A&seconds=S&limit=N   a token for A that lasts S seconds; after N tokens for a client, no response
//   GET /jwks                             the keys
//   GET /counts                           the number of requests for each client, and for the keys as "/jwks"
const crypto = require("node:crypto");
const fs = require("node:fs");
const http = require("node:http");
const https = require("node:https");
const { once } = require("node:events");
const { Readable } = require("node:stream");
const { buffer } = require("node:stream/consumers");
const { jwtVerify } = require("jose");
const { OAuth2Server } = require("oauth2-mock-server");

const [secret, folder] = process.argv.slice(2);
const { issuer, service } = new OAuth2Server();
const counts = {};
const assertionKeys = {
  RS256: crypto.generateKeyPairSync("rsa", { modulusLength: 2048 }),
  ES256: crypto.generateKeyPairSync("ec", { namedCurve: "P-256" }),
};

async function clientOf(request, form) {
  const assertion = form.get("assertion") ?? form.get("client_assertion");
  if (assertion) {
    const rules = { audience: issuer.url, requiredClaims: ["iss", "sub", "exp", "jti"] };
    return (await jwtVerify(assertion, (header) => assertionKeys[header.alg].publicKey, rules)).payload.sub;
  }
  const [id, given] = atob(request.headers.authorization.split(" ")[1]).split(":");
  return given === secret ? id : undefined;
}

async function serve(request, response) {
  const url = new URL(request.url, issuer.url);
  if (url.pathname === "/counts") return response.end(JSON.stringify(counts));
  const body = await buffer(request);
  let name = url.pathname;
  if (name === "/token") {
    name = await clientOf(request, new URLSearchParams(body.toString())).catch(() => undefined);
    if (!name) return response.writeHead(401).end('{"error": "invalid_client"}');
  }
  counts[name] = (counts[name] ?? 0) + 1;
  if (counts[name] > Number(url.searchParams.get("limit") ?? Infinity)) return;

  // The service reads the body too, so it gets a copy of the request.
  const fields = { url: request.url, method: request.method, headers: request.headers, grant: { name, query: url.searchParams } };
  service.requestHandler(Object.assign(Readable.from([body]), fields), response);
}

service.on("beforeTokenSigning", ({ payload }, { grant: { name, query } }) => {
  const exp = payload.iat + Number(query.get("seconds") ?? 3600);
  Object.assign(payload, { sub: name, aud: query.get("aud") ?? "kafka", exp });
});

async function main() {
  process.stdin.on("close", () => process.exit()).resume();
  issuer.url = "https://idp.example";
  await issuer.keys.generate("RS256");
  for (const [name, { privateKey }] of Object.entries(assertionKeys)) {
    const protection = name === "RS256" ? { cipher: "aes-128-cbc", passphrase: secret } : {};
    fs.writeFileSync(`${folder}/${name}.pem`, privateKey.export({ type: "pkcs8", format: "pem", ...protection }));
  }
  const pem = fs.readFileSync(`${folder}/server.pem`);
  const tls = { key: pem, cert: pem };
  const servers = [
    http.createServer(serve),
    https.createServer(tls, serve),
    https.createServer({ ...tls, requestCert: true, ca: fs.readFileSync(`${folder}/ca.pem`) }, serve),
  ];
  await Promise.all(servers.map((server) => once(server.listen(0, "127.0.0.1"), "listening")));
  console.log(servers.map((server) => server.address().port).join(" "));
}

main();
