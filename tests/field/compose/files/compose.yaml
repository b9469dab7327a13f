x-app: &app
  image: cms
  pull_policy: never
  restart: unless-stopped
  env_file: .env
  volumes:
    - ./notes:/notes

services:
  web:
    <<: *app
    command: gunicorn cms.wsgi --bind 0.0.0.0:8000 --threads 4 --no-control-socket
    ports:
      - "8000:8000"
    healthcheck:
      test: curl -fsS -o /dev/null http://localhost:8000/
      interval: 3s
      timeout: 20s
      start_period: 90s
  worker:
    <<: *app
    command: python manage.py db_worker --no-reload
