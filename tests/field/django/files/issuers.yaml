issuers:
  - secret: app-db
    postgres: postgresql://rollcall@control:5432/shop
    password_file: /etc/rollcall/postgres-password
    owner: app
    logins: [app, app_a, app_b]
    alternate: false
    log: /var/log/postgresql/postgresql-15-main.log
  - secret: cache
    redis: redis://rollcall@control:6379
    password_file: /etc/rollcall/redis-password
    logins: [app, app_b]
