x-after-db: &after-db
  depends_on:
    db: { condition: service_healthy }

services:
  web: *after-db
  worker: *after-db
  db:
    image: postgres
    pull_policy: never
    restart: unless-stopped
    # The official image sets this itself.
    stop_signal: SIGINT
    environment:
      POSTGRES_DB: cms
      POSTGRES_USER: ${POSTGRES_USER}
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD}
    # Only for the other host.
    ports:
      - "5432:5432"
    volumes:
      - data:/var/lib/postgresql/data
    healthcheck:
      test: pg_isready -U $$POSTGRES_USER -d cms
      interval: 3s
      start_period: 90s

volumes:
  data:
