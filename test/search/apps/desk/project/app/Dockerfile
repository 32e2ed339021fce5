ARG RUBY_TAG=3.1
FROM ruby:${RUBY_TAG}
WORKDIR /srv/desk
COPY . .
EXPOSE 9292
CMD ["puma", "-C", "puma.rb"]
