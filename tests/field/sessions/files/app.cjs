// cookie-parser signs with the first key, and verifies with all.
const express = require('express');
const cookieParser = require('cookie-parser');

const app = express();
const { SESSION_SECRET, PREVIOUS_SECRETS = '[]' } = process.env;
app.use(cookieParser([SESSION_SECRET, ...JSON.parse(PREVIOUS_SECRETS)]));
app.get('/login', (request, response) => response.cookie('user', request.query.name, { signed: true }).end());
app.get('/me', ({ signedCookies: { user } }, response) =>
  user ? response.cookie('user', user, { signed: true }).end() : response.sendStatus(401),
);
app.listen(process.env.PORT);
