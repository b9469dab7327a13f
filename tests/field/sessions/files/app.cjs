// cookie-parser signs with the first key, and verifies with all.
const express = require('express');
const cookieParser = require('cookie-parser');

const { SESSION_SECRET, PREVIOUS_SECRETS, PORT } = process.env;
const app = express();
app.use(cookieParser([SESSION_SECRET, ...JSON.parse(PREVIOUS_SECRETS)]));
app.get('/login', (request, response) => response.cookie('user', request.query.name, { signed: true }).end());
app.get('/me', ({ signedCookies: { user } }, response) =>
  user ? response.cookie('user', user, { signed: true }).end() : response.sendStatus(401),
);
app.listen(PORT, '127.0.0.1');
