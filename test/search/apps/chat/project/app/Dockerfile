FROM node:lab
WORKDIR /app
COPY . .
CMD ["node", "server.js"]
